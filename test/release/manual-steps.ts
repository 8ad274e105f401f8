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

/** A release empties this list. */
export const STEPS: readonly Step[] = [
  {
    page: 'docs/guide/transaction/kafka.md',
    changelog: 'add the option `service`',
    from: '{ topics: [placed] })',
    to: "{ service: 'shop', topics: [placed] })",
  },
  {
    page: 'docs/guide/transaction/kafka.md',
    changelog: 'add the option `service`',
    from: '{ topics: [jobs] })',
    to: "{ service: 'shop', topics: [jobs] })",
  },
  {
    page: 'docs/guide/transaction/kafka.md',
    changelog: 'add the option `service`',
    from: '{ topics: [webhook], batchSize: 32 }',
    to: "{\n  service: 'shop',\n  topics: [webhook],\n  batchSize: 32,\n}",
  },
  {
    page: 'docs/guide/transaction/kafka.md',
    changelog: 'add the option `service`',
    from: "client: DataSource, topics: ['PAID']",
    to: "client: DataSource, service: 'shop', topics: ['PAID']",
  },
]
