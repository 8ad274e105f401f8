/** The flag of `fenbu server` for each option of the broker whose limit can end in an error. */
export const LIMIT_FLAGS = {
  maxMessageBytes: '--amqp-max-message-bytes',
  maxObjects: '--amqp-max-objects',
  maxClientObjects: '--amqp-max-client-objects',
  maxUnacknowledged: '--amqp-max-unacknowledged',
  maxChannels: '--amqp-max-channels',
  consumerTimeoutMs: '--amqp-consumer-timeout',
} as const

/** Names the option and the flag of a limit, for an error message. */
export function settingOf(limit: keyof typeof LIMIT_FLAGS): string {
  return `${limit} or ${LIMIT_FLAGS[limit]}`
}
