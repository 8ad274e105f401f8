import { ATOMIC_COMMIT_MUTANTS } from './atomic-commit.ts'
import { CHECKER_MUTANTS } from './checkers.ts'
import { CLUSTER_MUTANTS } from './cluster.ts'
import { CONNECTION_MUTANTS } from './connection.ts'
import { COORDINATION_MUTANTS } from './coordination.ts'
import { DAL_MUTANTS } from './dal.ts'
import { DATA_SET_MUTANTS } from './data-sets.ts'
import { DECISION_MUTANTS } from './decisions.ts'
import { DUBBO_MUTANTS } from './dubbo.ts'
import { ENGINE_MUTANTS } from './engines.ts'
import { GOVERNANCE_MUTANTS } from './governance.ts'
import { ID_MUTANTS } from './id.ts'
import { LOCK_MUTANTS } from './lock.ts'
import { MQ_MUTANTS } from './mq.ts'
import { MQ_CLIENT_MUTANTS } from './mq-client.ts'
import { MULTI_PAXOS_MUTANTS } from './multi-paxos.ts'
import type { Mutant } from './mutant.ts'
import { PAXOS_MUTANTS } from './paxos.ts'
import { RAFT_MUTANTS } from './raft.ts'
import { REGISTRY_MUTANTS } from './registry.ts'
import { RPC_MUTANTS } from './rpc.ts'
import { SERVER_MUTANTS } from './server.ts'
import { SESSION_MUTANTS } from './session.ts'
import { SIM_MUTANTS } from './sim.ts'
import { STORAGE_MUTANTS } from './storage.ts'
import { TRANSACTION_MUTANTS } from './transaction.ts'
import { TRANSACTION_CORE_MUTANTS } from './transaction-cores.ts'
import { TRANSACTION_ORM_MUTANTS } from './transaction-orm.ts'
import { TRANSACTION_SERVICE_MUTANTS } from './transaction-services.ts'
import { WORKFLOW_MUTANTS } from './workflow.ts'
import { ZAB_MUTANTS } from './zab.ts'

export const MUTANTS: readonly Mutant[] = [
  ...STORAGE_MUTANTS,
  ...SIM_MUTANTS,
  ...RAFT_MUTANTS,
  ...ZAB_MUTANTS,
  ...MULTI_PAXOS_MUTANTS,
  ...CLUSTER_MUTANTS,
  ...DATA_SET_MUTANTS,
  ...SESSION_MUTANTS,
  ...COORDINATION_MUTANTS,
  ...RPC_MUTANTS,
  ...CONNECTION_MUTANTS,
  ...GOVERNANCE_MUTANTS,
  ...REGISTRY_MUTANTS,
  ...DUBBO_MUTANTS,
  ...SERVER_MUTANTS,
  ...CHECKER_MUTANTS,
  ...ENGINE_MUTANTS,
  ...LOCK_MUTANTS,
  ...ID_MUTANTS,
  ...MQ_MUTANTS,
  ...MQ_CLIENT_MUTANTS,
  ...ATOMIC_COMMIT_MUTANTS,
  ...PAXOS_MUTANTS,
  ...DECISION_MUTANTS,
  ...TRANSACTION_MUTANTS,
  ...TRANSACTION_CORE_MUTANTS,
  ...TRANSACTION_ORM_MUTANTS,
  ...TRANSACTION_SERVICE_MUTANTS,
  ...DAL_MUTANTS,
  ...WORKFLOW_MUTANTS,
]
