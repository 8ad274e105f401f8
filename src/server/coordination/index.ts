export {
  type CoordinationCluster,
  CoordinationServer,
  type CoordinationServerSetup,
  openCoordinationGroup,
} from './coordination-server.ts'
export {
  COORDINATION_SERVER_DEFAULTS,
  type CoordinationServerOptions,
  type DiskSpace,
  type EnsembleMember,
  type ServerReport,
} from './core/index.ts'
