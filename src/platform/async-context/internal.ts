export {
  asOwnWork,
  currentScopes,
  type HandlerScope,
  inScopes,
  type ScopedContext,
  transactionContexts,
} from './handler-scopes.ts'
export { incomingHolders, nameHoldersWith } from './holder-ids.ts'
export { type CallView, incomingCalls, noteKeyInInbox, runningCall } from './incoming-calls.ts'
export {
  type AddedMetadata,
  addMetadataWith,
  HINT_KEYS,
  type OutgoingCall,
  outgoingMetadata,
} from './outgoing-calls.ts'
