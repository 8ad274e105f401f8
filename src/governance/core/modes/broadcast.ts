/** One instance's result of a broadcast. */
export interface BroadcastAnswer<Id> {
  readonly instance: Id
  readonly error: unknown
  readonly value: unknown
}

/**
 * Collects the results of one call to every instance, without retries. It completes when all have answered or time is
 * up. One failure does not hide the other results.
 */
export class Broadcast<Id> {
  readonly #pending: Set<Id>
  readonly #answers: BroadcastAnswer<Id>[] = []

  constructor(instances: Iterable<Id>) {
    this.#pending = new Set(instances)
  }

  get complete(): boolean {
    return this.#pending.size === 0
  }

  /** In order of arrival. */
  get answers(): readonly BroadcastAnswer<Id>[] {
    return this.#answers
  }

  onAnswer(instance: Id, value: unknown): void {
    if (this.#pending.delete(instance)) this.#answers.push({ instance, error: undefined, value })
  }

  onFailure(instance: Id, error: unknown): void {
    if (this.#pending.delete(instance)) this.#answers.push({ instance, error, value: undefined })
  }

  /** Fails all pending instances with `error`, after a timeout or cancellation. */
  end(error: unknown): void {
    for (const instance of this.#pending) this.onFailure(instance, error)
  }
}
