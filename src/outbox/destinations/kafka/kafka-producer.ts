/** The members that `kafkaTopic` uses of a connected producer of kafkajs or `@confluentinc/kafka-javascript`. */
export interface KafkaProducer {
  /** Resolves only when all in-sync replicas have every message, as with `acks: -1`. */
  send(record: { topic: string; messages: KafkaMessage[] }): Promise<unknown>
  /** A method of kafkajs, whose idempotent producer is refused. */
  isIdempotent?(): boolean
}

/** An event as it is passed to a `KafkaProducer`. */
export interface KafkaMessage {
  key?: string
  /** A `Buffer`. The type is looked up, so that the declarations also compile without Node's types. */
  value:
    | (typeof globalThis extends { Buffer: { isBuffer(value: unknown): value is infer Bytes } }
        ? Bytes
        : Uint8Array)
    | null
  headers: Record<string, string>
}
