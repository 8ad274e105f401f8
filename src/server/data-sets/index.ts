export { ApReplica, checkApSnapshot } from './ap-replica.ts'
export { mapService } from './client-connection.ts'
export { CpReplica, type CpReplicaSetup, openDataGroup } from './cp-replica.ts'
export { DataServer } from './data-server.ts'
export {
  type ChangeListener,
  type MapChange,
  type MapReading,
  openMapGroup,
  ReplicatedMap,
  type ReplicatedMapSetup,
} from './replicated-map.ts'
