import { mqError } from '../../../../protocols/amqp/index.ts'
import type { MethodHandlers } from './method-handlers.ts'
import { Transaction } from './transaction.ts'

/** Handlers of the `channel`, `confirm`, `tx` and `access` classes. */
export const channelMethods: MethodHandlers = {
  'channel.open'() {
    throw mqError('MQ_CHANNEL_ERROR', "second 'channel.open' seen")
  },
  'channel.flow'(channel, { active }) {
    if (!active) throw mqError('MQ_NOT_IMPLEMENTED', 'active=false: use a prefetch, or cancel the consumers')
    channel.reply('channel.flow-ok', { active })
  },
  'channel.close'(channel) {
    channel.connection.channelClosed(channel)
    channel.reply('channel.close-ok', {})
  },
  'confirm.select'(channel, { noWait }) {
    if (channel.transaction) throw mqError('MQ_PRECONDITION_FAILED', 'cannot switch from tx to confirm mode')
    channel.publisher.select()
    if (!noWait) channel.reply('confirm.select-ok', {})
  },
  'tx.select'(channel) {
    if (channel.publisher.isConfirming)
      throw mqError('MQ_PRECONDITION_FAILED', 'cannot switch from confirm to tx mode')
    channel.transaction ??= new Transaction(channel)
    channel.reply('tx.select-ok', {})
  },
  'tx.commit'(channel) {
    const { transaction } = channel
    if (transaction === undefined) throw mqError('MQ_PRECONDITION_FAILED', 'channel is not transactional')
    channel.change(
      (committed) => transaction.commit(committed),
      () => channel.reply('tx.commit-ok', {}),
    )
  },
  'tx.rollback'(channel) {
    if (channel.transaction === undefined)
      throw mqError('MQ_PRECONDITION_FAILED', 'channel is not transactional')
    channel.transaction.rollback()
    channel.reply('tx.rollback-ok', {})
  },
  'access.request'(channel) {
    channel.reply('access.request-ok', { ticket: 1 })
  },
}
