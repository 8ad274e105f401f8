import { shownError } from '../../../base/index.ts'
import type { StandardSchema } from '../../core/index.ts'

/** Makes of a message what goes on, or throws why it does not. */
export type CheckMessage = (schema: StandardSchema, message: unknown) => unknown

/** Turns an error of the source into the one that goes on; throws either. */
export type CheckError = (error: unknown) => unknown

/** A stream whose messages are checked as they are asked for; the first that does not fit ends it and its source. */
export function checkedStream(
  source: AsyncIterable<unknown>,
  schema: StandardSchema,
  checkMessage: CheckMessage,
  checkError: CheckError,
): AsyncIterable<unknown> {
  const check = (message: unknown): unknown => checkMessage(schema, message)
  return {
    [Symbol.asyncIterator]: () => new CheckedMessages(source[Symbol.asyncIterator](), check, checkError),
  }
}

class CheckedMessages implements AsyncIterator<unknown, undefined> {
  readonly #source: AsyncIterator<unknown>
  readonly #check: (message: unknown) => unknown
  readonly #checkError: CheckError
  /** There only if the source has one: without it, a source that was asked is waited for. Never queued behind `next`. */
  readonly return?: () => Promise<IteratorResult<unknown, undefined>>

  constructor(source: AsyncIterator<unknown>, check: (message: unknown) => unknown, checkError: CheckError) {
    this.#source = source
    this.#check = check
    this.#checkError = checkError
    if (typeof source.return === 'function')
      this.return = async () => {
        await source.return?.()
        return { done: true, value: undefined }
      }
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
      await this.#end()
      throw error
    }
  }

  /** The message that does not fit is what the caller is told, whatever the source says to its end. */
  async #end(): Promise<void> {
    try {
      await this.#source.return?.()
    } catch (error) {
      process.emitWarning(`a stream could not be ended: ${shownError(error)}`, {
        type: 'FenbuHandlerFailure',
      })
    }
  }
}
