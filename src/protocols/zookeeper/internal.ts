export { mix, mixCounter } from './hash.ts'
export { OPERATIONS, operationByCode } from './operations/by-code.ts'
export {
  hashOfIdentities,
  NO_IDENTITIES,
  readOnlySession,
  type Session,
  SessionState,
  sessionId,
} from './session.ts'
export type { Stamp } from './stamp.ts'
export { AclList, type Identities, SUPER } from './tree/acl-table.ts'
export { Freeze, type FrozenState } from './tree/freeze.ts'
export { Node } from './tree/node.ts'
export { Tree } from './tree/tree.ts'
export {
  type Firing,
  isFor,
  type NodeChange,
  recipientsOf,
  Watches,
  type WatchKind,
  type WatchOutput,
} from './watches.ts'
