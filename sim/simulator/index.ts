export type { ClusterAction, ClusterState } from './explorer/cluster-state.ts'
export { ClusterSystem } from './explorer/cluster-system.ts'
export type {
  Bounds,
  Exploration,
  ExploredCluster,
  ExploredDisk,
  ExploredModel,
} from './explorer/explored-model.ts'
export type { ExploredStep, ExploredSystem, Renaming } from './explorer/explored-system.ts'
export { type Counterexample, Explorer } from './explorer/explorer.ts'
export { Fingerprint } from './explorer/fingerprint.ts'
export { describePath, type Path } from './explorer/path.ts'
export { renamingsOf } from './explorer/renamings.ts'
export { historyToEdn } from './history/edn.ts'
export { HISTORY_ERRORS, type HistoryErrorCode } from './history/errors.ts'
export { History, HistoryClient } from './history/history.ts'
export type { HistoryEvent, HistoryValue } from './history/history-event.ts'
export { historyOfCalls, type NamedOperation } from './history/history-of-calls.ts'
export { historyFromNdjson, historyToNdjson } from './history/ndjson.ts'
export { type Operation, operationsOf } from './history/operation.ts'
export { fencedLock, type LockState } from './linearizability/fenced-lock.ts'
export { fifoQueue } from './linearizability/fifo-queue.ts'
export {
  checkLinearizability,
  type IllegalHistory,
  type Linearizability,
} from './linearizability/linearizability.ts'
export { type MapEntry, mapEntry } from './linearizability/map-entry.ts'
export { register } from './linearizability/register.ts'
export type { SequentialObject } from './linearizability/sequential-object.ts'
export type {
  Call,
  Cluster,
  Host,
  Model,
  ModelDisk,
  ModelNode,
  ModelTypes,
  Run,
} from './model.ts'
export type { DiskFault, DiskOperation } from './mounted-files.ts'
export { type Flight, type Frame, type LiveNode, Playback } from './playback/playback.ts'
export { below, between, chance, pick, type RandomSource, seededRandom } from './random.ts'
export type { Fault, FaultKind } from './run/fault.ts'
export { FAULTS } from './run/faults.ts'
export type { Plan, PlannedOperation } from './run/plan.ts'
export { PROFILES, type Profile, SURVIVABLE } from './run/profile.ts'
export { randomPlan } from './run/random-plan.ts'
export { recordRun } from './run/record.ts'
export { type Shrunk, shrink } from './run/shrink.ts'
export { type RunResult, Simulation, type SimulationOptions, type Violation } from './run/simulation.ts'
export { shortfallsOf, Tally, type TallySummary } from './run/tally.ts'
export { describeEvent, type TraceEvent, type Watch } from './run/trace-event.ts'
export { type DiskCounts, type Mount, VirtualDisk, type VirtualDiskOptions } from './virtual-disk.ts'
export { PAGE_BYTES, SECTOR_BYTES } from './virtual-file.ts'
export {
  type LinkWatcher,
  type VirtualLink,
  VirtualNetwork,
  type VirtualNetworkOptions,
} from './virtual-network.ts'
export type { PipeOptions, PipeWatcher } from './virtual-pipe.ts'
export { VirtualProcess } from './virtual-process.ts'
export { type Settle, VirtualTime } from './virtual-time.ts'
