import type { Random } from '../../../../platform/base/index.ts'

/** The pseudo-queue of RabbitMQ's direct reply-to. A requester consumes from it and sets it as `replyTo`. */
export const DIRECT_REPLY_TO = 'amq.rabbitmq.reply-to'
const PREFIX = `${DIRECT_REPLY_TO}.`
const TOKEN_WORDS = 4

/** Sends a reply to the requester. Replies are not stored. */
export type ReplyConsumer = (bytes: Uint8Array, start: number) => void

/** Direct reply-to: passes replies from one channel to another without a queue, addressed by an unguessable name. */
export class DirectReplies {
  readonly #random: Random
  readonly #consumers = new Map<string, ReplyConsumer>()

  constructor(random: Random) {
    this.#random = random
  }

  /** 128 random bits as text. */
  newToken(): string {
    return Array.from({ length: TOKEN_WORDS }, () =>
      this.#random.uint32().toString(36).padStart(7, '0'),
    ).join('')
  }

  /** Registers a requester and returns its reply address. */
  add(take: ReplyConsumer): string {
    const name = `${PREFIX}${this.newToken()}`
    this.#consumers.set(name, take)
    return name
  }

  remove(name: string): void {
    this.#consumers.delete(name)
  }

  isReply(routingKey: string): boolean {
    return routingKey.startsWith(PREFIX)
  }

  find(routingKey: string): ReplyConsumer | undefined {
    return this.#consumers.get(routingKey)
  }
}
