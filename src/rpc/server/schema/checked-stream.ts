import type { StandardSchema } from '../../core/index.ts'
import { OwnedStream } from '../../transport/owned-stream.ts'

/** Validates a message. Returns the value to send, or throws. */
export type CheckMessage = (schema: StandardSchema, message: unknown) => unknown

/** Validates an error of the source. Throws it or a replacement. */
export type CheckError = (error: unknown) => unknown

/**
 * Wraps a stream to validate each message when it is pulled. The first invalid message ends the stream and its source.
 */
export function checkedStream(
  source: AsyncIterable<unknown>,
  schema: StandardSchema,
  checkMessage: CheckMessage,
  checkError: CheckError,
): AsyncIterable<unknown> {
  const check = (message: unknown): unknown => checkMessage(schema, message)
  return new CheckedMessages(new OwnedStream(source), check, checkError)
}

class CheckedMessages implements AsyncIterableIterator<unknown> {
  readonly #source: OwnedStream
  readonly #check: (message: unknown) => unknown
  readonly #checkError: CheckError

  constructor(source: OwnedStream, check: (message: unknown) => unknown, checkError: CheckError) {
    this.#source = source
    this.#check = check
    this.#checkError = checkError
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /** Never queued behind `next`. */
  return(): Promise<IteratorResult<unknown>> {
    return this.#source.return()
  }

  async next(): Promise<IteratorResult<unknown, undefined>> {
    const { done, value } = await this.#ask()
    return done ? { done, value: undefined } : { done: false, value: await this.#checked(value) }
  }

  async #ask(): Promise<IteratorResult<unknown>> {
    try {
      return await this.#source.next()
    } catch (error) {
      await this.#checkError(error)
      throw error
    }
  }

  async #checked(message: unknown): Promise<unknown> {
    try {
      return await this.#check(message)
    } catch (error) {
      await this.#source.close()
      throw error
    }
  }
}
