import { LinkedList, type Timers, withTimeout } from '../../base/index.ts'

/** The requests of the application that wait for a lock or hold one. A shutdown waits for them. */
export class LockUsers {
  /** The name of each request's lock. */
  readonly names: LinkedList<string> = new LinkedList()
  #onIdle: (() => void) | undefined

  /** Records a request. Call the returned function once, when it has failed or its lock is released. */
  add(name: string): () => void {
    const node = this.names.add(name)
    return () => {
      this.names.remove(node)
      if (this.names.first === undefined) this.#onIdle?.()
    }
  }

  /** Resolves when no request is left, or after `timeoutMs`. Supports one waiter. */
  async idle(timers: Timers, timeoutMs: number): Promise<void> {
    if (this.names.first === undefined) return
    const idle = new Promise<void>((resolve) => {
      this.#onIdle = resolve
    })
    await withTimeout(timers, timeoutMs, idle, () => {})
  }
}
