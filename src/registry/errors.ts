import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../platform/base/index.ts'

export type RegistryErrorCode =
  | 'REGISTRY_URL_INVALID'
  | 'REGISTRY_UNREACHABLE'
  | 'REGISTRY_REFUSED'
  | 'REGISTRY_DEREGISTERED'
  | 'REGISTRY_CLOSED'
  | 'REGISTRY_CACHE_CORRUPT'
  | 'REGISTRY_CACHE_FAILED'

/** Errors of service registration and discovery. @public The errors page is generated from it. */
export const REGISTRY_ERRORS: ErrorTable<RegistryErrorCode> = {
  REGISTRY_URL_INVALID: {
    outcome: 'not-executed',
    meaning: 'The registry URL cannot be parsed.',
    remedy:
      'Write zookeeper://host:port/path, fenbu://host:port, redis://host, etcd://host, consul://host, nacos://host, postgres://host/database, or static:service=host:port,host:port;other=…',
  },
  REGISTRY_UNREACHABLE: {
    outcome: 'unknown',
    meaning: 'The registry did not answer in time.',
    remedy:
      'Check that it is running, that the URL is correct, and whether it requires TLS or a client certificate. Calls continue with the last list; a registration that could not be removed expires with its session.',
  },
  REGISTRY_REFUSED: {
    outcome: 'not-executed',
    meaning:
      'The registry rejected the request because of wrong credentials, missing permissions or one of its limits.',
    remedy: 'See the cause; correct the credentials, grant the permission, or use another path in the URL.',
  },
  REGISTRY_DEREGISTERED: {
    outcome: 'not-executed',
    meaning: 'A registration was used after it was removed.',
    remedy: 'Register again; the new registration has an id of its own.',
  },
  REGISTRY_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The registry was used after close().',
    remedy: 'Open it again, or close it later.',
  },
  REGISTRY_CACHE_CORRUPT: {
    outcome: 'not-executed',
    meaning:
      'The cache file of a registry is damaged or of another format; it was ignored and will be rewritten.',
    remedy:
      'No action is needed. If it recurs, check the disk and whether another program writes to the file.',
  },
  REGISTRY_CACHE_FAILED: {
    outcome: 'not-executed',
    meaning:
      'The cache file could not be read or written, so the application cannot start during a registry outage.',
    remedy: 'Give the process a writable cacheFolder, or turn the cache off with cacheFolder: false.',
  },
}

export const registryError: (
  code: RegistryErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<RegistryErrorCode> = errorFactory(REGISTRY_ERRORS)
