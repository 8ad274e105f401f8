/**
 * Batches reads so that they share one ReadIndex request (Raft thesis §6.4). A read that arrives during a request waits
 * for the next one, because the pending request may predate a write that the read must see.
 */
export class ReadBatches<Read> {
  #waiting: Read[] = []
  #asked: Read[] = []
  #question = 0
  #readIndex = 0

  get size(): number {
    return this.#waiting.length + this.#asked.length
  }

  /** Unique id of the pending request; undefined if there is none. */
  get question(): number | undefined {
    return this.#asked.length > 0 ? this.#question : undefined
  }

  /** The commit index when the request was made. */
  get readIndex(): number {
    return this.#readIndex
  }

  /** True if reads are waiting and no request is pending. */
  get isDue(): boolean {
    return this.#waiting.length > 0 && this.#asked.length === 0
  }

  add(read: Read): void {
    this.#waiting.push(read)
  }

  ask(question: number, readIndex = 0): void {
    this.#question = question
    this.#readIndex = readIndex
    this.#asked = this.#waiting
    this.#waiting = []
  }

  /** Removes and returns the reads of the pending request. */
  takeAsked(): readonly Read[] {
    const asked = this.#asked
    this.#asked = []
    return asked
  }

  takeAll(): readonly Read[] {
    const all = [...this.#asked, ...this.#waiting]
    this.#asked = []
    this.#waiting = []
    return all
  }

  fingerprint(shown: (read: Read) => string): string {
    return `${this.#waiting.map(shown)}/${this.#asked.map(shown)}/${this.#question}/${this.#readIndex}`
  }

  clone(): ReadBatches<Read> {
    const copy = new ReadBatches<Read>()
    copy.#waiting = this.#waiting.slice()
    copy.#asked = this.#asked
    copy.#question = this.#question
    copy.#readIndex = this.#readIndex
    return copy
  }
}
