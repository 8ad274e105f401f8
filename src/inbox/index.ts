// The public names of this module, which `fenbu/transaction` exports.

export type { IdempotentContext } from './delivery.ts'
export { type Inbox, type InboxDelivery, type InboxOptions, openInbox } from './inbox.ts'
export type { KeyedRequest } from './keyed-requests.ts'
export { stepHandler } from './step-handler.ts'
