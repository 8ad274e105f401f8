/**
 * Shares one read of a whole queue among concurrent callers. A caller gets a read that starts after its call, so the result shows
 * every change that the caller knows of. Each queue has one read in flight, and one that waits for it.
 */
export class SharedReads<Result> {
  readonly #read: (queue: string) => Promise<Result>
  readonly #running = new Map<string, Promise<unknown>>()
  readonly #next = new Map<string, Promise<Result>>()

  constructor(read: (queue: string) => Promise<Result>) {
    this.#read = read
  }

  /** The read starts in a later microtask at the earliest. */
  read(queue: string): Promise<Result> {
    const waiting = this.#next.get(queue)
    if (waiting !== undefined) return waiting

    const start = (): Promise<Result> => this.#start(queue)
    const next = (this.#running.get(queue) ?? Promise.resolve()).then(start, start)
    this.#next.set(queue, next)
    return next
  }

  #start(queue: string): Promise<Result> {
    this.#next.delete(queue)
    const reading = this.#read(queue).finally(() => this.#running.delete(queue))
    this.#running.set(queue, reading)
    return reading
  }
}
