export { connectForRecovery } from './connect.ts'
export {
  commitUnknown,
  databasesLeftOut,
  endRemoteBranch,
  forgetDatabase,
  forgetSteps,
  heldBy,
  listInDoubt,
  markRepaired,
  rollBackUnknown,
} from './coordinator/in-doubt.ts'
export { databaseOf } from './resource/databases.ts'
export { LOG_TABLES, TRANSACTION_TABLES } from './resource/definitions.ts'
