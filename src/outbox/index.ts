// The public names of this module, which `fenbu/transaction` exports.

export type { EventTopic } from './destinations/event-topic.ts'
export { kafkaBatchProducer } from './destinations/kafka/batch-producer.ts'
export type { KafkaMessage, KafkaProducer } from './destinations/kafka/kafka-producer.ts'
export { type KafkaTopicOptions, kafkaTopic } from './destinations/kafka/kafka-topic.ts'
export type { OutboxDestination } from './destinations/queue-topic.ts'
export { type Outbox, type OutboxEvent, type OutboxOptions, openOutbox } from './outbox.ts'
export type { PublishOptions } from './writing/event-check.ts'
