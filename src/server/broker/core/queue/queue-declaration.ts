import type { FieldTable } from '../../../../protocols/amqp/index.ts'

/** The properties of `queue.declare`. */
export interface QueueDeclaration {
  readonly name: string
  readonly isDurable: boolean
  readonly isExclusive: boolean
  /** True if the queue is deleted with its last consumer. */
  readonly isAutoDelete: boolean
  readonly args: FieldTable
}
