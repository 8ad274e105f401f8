import { bytesOf, query } from './messages.ts'

/**
 * A statement without rows in the form that `client.query` of `pg` takes from cursors: it waits its turn like any other, and
 * needs none of the driver's results and promises.
 */
export class Command {
  readonly text: string
  /** The driver puts its own in this place to watch the time. */
  callback: (error?: unknown) => void
  readonly #before: string

  /** `before`: messages that travel in the same packet, and whose answers the driver does not hear. */
  constructor(text: string, before: string, callback: (error?: unknown) => void) {
    this.text = text
    this.#before = before
    this.callback = callback
  }

  submit({ stream }: { readonly stream: { write(bytes: Uint8Array): unknown } }): void {
    stream.write(bytesOf(this.#before + query(this.text)))
  }

  handleCommandComplete(): void {}

  /** Not called after an error. */
  handleReadyForQuery(): void {
    this.callback()
  }

  handleError(error: unknown): void {
    this.callback(error)
  }
}
