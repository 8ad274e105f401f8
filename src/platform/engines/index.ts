// The parts that the engines share, and helpers that need no client. A client is exported by the `index.ts` of its directory.

export { accessProblemOf, gaveNoAnswer, loginRefusalOf } from './access-problem.ts'
export { httpAccessReason, recordedAccessReason, withAccessReason } from './access-reason.ts'
/** @internal */
export { driverFailure } from './driver.ts'
export type { Engine, EngineCallOptions, EngineHealth, EngineRole, SqlDialect } from './engine.ts'
export { engineUrl, invalidEngineUrl } from './engine-url.ts'
export { closedError, ENGINE_ERRORS, type EngineErrorCode, engineError } from './errors.ts'
export { parseEtcdUrl } from './etcd/url.ts'
export { type Finding, found, type RunQuery, whyUnfit } from './finding.ts'
export { parseHosts } from './hosts.ts'
export { checkRedisClient, type RedisClient } from './redis/client.ts'
export {
  canServeAs,
  isMysql,
  isNacos,
  isPostgres,
  isSecureRedis,
  isUnencryptedScheme,
  notRunning,
  type Scheme,
  schemeOf,
} from './schemes.ts'
export { sqlLoginFaultOf } from './sql-logins.ts'
export { noAnswerWithin, TimeLimitError, withinTime } from './time-limit.ts'
export { addressesOf } from './url-addresses.ts'
