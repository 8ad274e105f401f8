import type { Model } from '../simulator/index.ts'
import { threePhaseCommitModel, twoPhaseCommitModel } from './atomic-commit/commit-model.ts'
import { barrierModel } from './barrier/barrier-model.ts'
import { apDataModel } from './data-sets/ap-model.ts'
import { cpDataModel } from './data-sets/cp-model.ts'
import { outboxModel, sqliteModel } from './files/files-model.ts'
import { mqModel } from './mq/mq-model.ts'
import { multiPaxosModel } from './multi-paxos/multi-paxos-model.ts'
import { paxosModel } from './paxos/paxos-model.ts'
import { raftModel } from './raft/raft-model.ts'
import { registerModel } from './register/register.ts'
import { sagaModel, tccModel } from './saga/saga-model.ts'
import { sharedLogModel } from './shared-log/shared-log-model.ts'
import { treeModel } from './tree/tree-model.ts'
import { workflowModel } from './workflow/workflow-model.ts'
import { zabDatagramsModel, zabModel } from './zab/zab-model.ts'

export { threePhaseCommitModel, twoPhaseCommitModel } from './atomic-commit/commit-model.ts'
export { CoordinatorDriver } from './atomic-commit/coordinator-driver.ts'
export type { AnyMessage } from './atomic-commit/driver.ts'
export { ParticipantDriver } from './atomic-commit/participant-driver.ts'
export { changeOf, INITIAL_COUNT, Stock } from './atomic-commit/stock.ts'
export { apDataModel } from './data-sets/ap-model.ts'
export { CAP_TIMES, runCap } from './data-sets/cap.ts'
export { CAP_MODES } from './data-sets/cap-modes.ts'
export { cpDataModel } from './data-sets/cp-model.ts'
export { type MeshRun, runMesh } from './mesh/mesh.ts'
export type { MeshOptions, MeshPolicy, ServerFaults } from './mesh/mesh-options.ts'
export { SCENARIOS, type Scenario, type ScenarioRow, type Series } from './mesh/scenarios.ts'
export { mqModel } from './mq/mq-model.ts'
export { multiPaxosModel } from './multi-paxos/multi-paxos-model.ts'
export { paxosModel } from './paxos/paxos-model.ts'
export { raftModel } from './raft/raft-model.ts'
export { registerModel } from './register/register.ts'
export type { Register, RegisterBug } from './register/register-types.ts'
export { sharedLogModel } from './shared-log/shared-log-model.ts'
export { treeModel } from './tree/tree-model.ts'
export { zabDatagramsModel, zabModel } from './zab/zab-model.ts'

/** The models that `npm run sim -- --protocol` accepts. */
export const MODELS: readonly Model[] = [
  registerModel(),
  raftModel,
  zabModel,
  zabDatagramsModel,
  multiPaxosModel,
  twoPhaseCommitModel,
  sharedLogModel,
  threePhaseCommitModel,
  paxosModel,
  mqModel,
  sagaModel,
  tccModel,
  barrierModel,
  sqliteModel,
  outboxModel,
  workflowModel,
  treeModel,
  cpDataModel,
  apDataModel,
]
