import { type FenbuError, isFenbuError, shownError } from '../../platform/base/index.ts'
import type { MessageProperties } from '../../protocols/amqp/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import type { Channel } from '../connection/channel.ts'
import { mqClientError } from '../errors.ts'
import type { ChannelClient } from './channel-client.ts'

/** Publishes copies of messages with publisher confirms, so that an original is acknowledged only once its copy is stored. */
export class Copies {
  /** The first failure. */
  failure: FenbuError | undefined
  #channel!: Channel
  /** The callbacks of unconfirmed copies, by sequence number. */
  readonly #unconfirmed = new Map<number, () => void>()
  #published = 0
  /** A return has no sequence number, so no later confirm proves that a copy was stored. */
  #wasReturned = false
  readonly #onChange: () => void

  private constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** `onChange` is called after each confirm or failure. */
  static async open(client: ChannelClient, onChange: () => void): Promise<Copies> {
    const copies = new Copies(onChange)
    copies.#channel = await client.channel({
      confirmed: (tag, multiple, isAck) => copies.#confirmed(tag, multiple, isAck),
      returned: ({ method }) => {
        copies.#wasReturned = true
        copies.failure ??= mqError(
          'MQ_NO_ROUTE',
          `queue ${JSON.stringify(method.fields.routingKey)} no longer exists`,
        )
      },
      closed: (reason) => {
        copies.failure ??= reason
        copies.#unconfirmed.clear()
        onChange()
      },
    })
    await copies.#channel.call('confirm.select')
    return copies
  }

  get unconfirmed(): number {
    return this.#unconfirmed.size
  }

  publish(queue: string, body: Uint8Array, properties: MessageProperties, onStored: () => void): void {
    const refusal = this.tryPublish(queue, body, properties, onStored)
    this.failure ??= refusal
  }

  /** Like `publish`, but returns the error for properties that do not fit into a frame. Further copies remain possible. */
  tryPublish(
    queue: string,
    body: Uint8Array,
    properties: MessageProperties,
    onStored: () => void,
  ): FenbuError | undefined {
    try {
      this.#channel.publish({ exchange: '', routingKey: queue, mandatory: true }, body, properties)
      this.#unconfirmed.set(++this.#published, onStored)
    } catch (cause) {
      const what = `a message cannot be copied to queue ${JSON.stringify(queue)}: ${shownError(cause)}`
      const error = mqClientError('MQ_BODY_INVALID', what, { cause })
      if (isFenbuError(cause, 'MQ_BODY_INVALID')) return error
      this.failure ??= error
    }
    return undefined
  }

  close(): Promise<void> {
    return this.#channel.close()
  }

  #confirmed(tag: number, multiple: boolean, isAck: boolean): void {
    for (const sent of multiple ? this.#unconfirmed.keys() : [tag]) {
      if (sent > tag) break
      if (isAck && !this.#wasReturned) this.#unconfirmed.get(sent)?.()
      this.#unconfirmed.delete(sent)
    }
    if (!isAck)
      this.failure ??= mqClientError(
        'MQ_NOT_TAKEN',
        'the broker rejected a copy (basic.nack); the target queue may be full',
        // RabbitMQ also rejects a copy that a classic queue has stored before its node failed.
        { outcome: 'unknown' },
      )
    this.#onChange()
  }
}
