/** A change that a program in the manual of the last release needs. */
interface Step {
  /** The page whose programs change. */
  readonly page: string
  /** Words from this version's section of the changelog that tell users to make this change. */
  readonly changelog: string
  /** Text of a program or of its output, and its replacement. */
  readonly from: string
  readonly to: string
}

const KAFKA = 'docs/guide/outbox-kafka.md'
const SESSIONS = 'docs/guide/session.md'

function withNamespace(from: string, to: string): Step {
  return { page: SESSIONS, changelog: 'add the option `namespace`', from, to }
}

function withoutReserve(page: string, ...texts: string[]): Step[] {
  return texts.map((from) => ({ page, changelog: 'drop `declarePoolReserve`', from, to: '' }))
}

function withSubscription(from: string, to: string): Step {
  return { page: KAFKA, changelog: 'pass the consumer group as `subscription`', from, to }
}

/** A release empties this list. */
export const STEPS: readonly Step[] = [
  withNamespace(
    "connect('redis://127.0.0.1:6379')",
    "connect('redis://127.0.0.1:6379', { namespace: 'shop' })",
  ),
  withNamespace(
    "connect('postgres://shop@127.0.0.1/shop')",
    "connect('postgres://shop@127.0.0.1/shop', {\n  namespace: 'shop',\n})",
  ),
  withNamespace("connect('sqlite:sessions.db')", "connect('sqlite:sessions.db', { namespace: 'shop' })"),
  withNamespace(' string }>()\n', " string }>({\n  namespace: 'shop',\n})\n"),
  withNamespace('{\n  takeOver: {', "{\n  namespace: 'shop',\n  takeOver: {"),
  {
    page: SESSIONS,
    changelog: 'drop `requirePrimary`',
    from: 'requirePrimary: true',
    to: "namespace: 'shop'",
  },
  {
    page: KAFKA,
    changelog: 'add the option `service`',
    from: '{ topics: [placed] })',
    to: "{ service: 'shop', topics: [placed] })",
  },
  {
    page: KAFKA,
    changelog: 'add the option `service`',
    from: '{ topics: [jobs] })',
    to: "{ service: 'shop', topics: [jobs] })",
  },
  {
    page: KAFKA,
    changelog: 'add the option `service`',
    from: '{ topics: [webhook], batchSize: 32 }',
    to: "{\n  service: 'shop',\n  topics: [webhook],\n  batchSize: 32,\n}",
  },
  {
    page: KAFKA,
    changelog: 'add the option `service`',
    from: "client: DataSource, topics: ['PAID']",
    to: "client: DataSource, service: 'shop', topics: ['PAID']",
  },
  ...Object.entries({
    'adopting-mikro-orm': 'db',
    'adopting-saga': 'pool',
    adopting: 'source',
    'transaction/orm': 'prisma',
    'transaction/saga-tcc': 'pool',
  }).flatMap(([page, client]) =>
    withoutReserve(`docs/guide/${page}.md`, 'declarePoolReserve, ', `declarePoolReserve(${client}, 1)\n`),
  ),
  {
    page: KAFKA,
    changelog: 'drop `declarePoolReserve`',
    from: '{\n  declarePoolReserve,\n  type EventTopic,\n  openInbox,\n  openOutbox,\n}',
    to: '{ type EventTopic, openInbox, openOutbox }',
  },
  ...withoutReserve(
    KAFKA,
    '  declarePoolReserve,\n',
    'declarePoolReserve(pool, 1)\n',
    'declarePoolReserve(db, 1)\n',
  ),
  withSubscription(
    "const consumer = kafka.consumer({ groupId: 'delivery',",
    "const groupId = 'delivery'\nconst consumer = kafka.consumer({ groupId,",
  ),
  withSubscription(
    'await deliver(JSON.parse(String(message.value)), { messageId })',
    'const event = JSON.parse(String(message.value))\n      await deliver(event, { messageId, subscription: groupId })',
  ),
  withSubscription("consumer: 'receipts',\n", "consumer: 'receipts',\n      subscription: 'receipts',\n"),
]
