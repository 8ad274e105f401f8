import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../base/index.ts'

export type EngineErrorCode =
  | 'ENGINE_URL_INVALID'
  | 'ENGINE_SCHEME_UNKNOWN'
  | 'ENGINE_WRONG_ROLE'
  | 'ENGINE_DRIVER_MISSING'
  | 'ENGINE_REFUSED'
  | 'ENGINE_EVICTS'
  | 'ENGINE_TABLE_MISSING'
  | 'ENGINE_UNREACHABLE'
  | 'ENGINE_CLOSED'

/** Errors of connecting to engines. */
export const ENGINE_ERRORS: ErrorTable<EngineErrorCode> = {
  ENGINE_URL_INVALID: {
    outcome: 'not-executed',
    meaning: 'The engine URL cannot be parsed.',
    remedy: 'Write scheme://host:port/path, such as zookeeper://zk1:2181,zk2:2181/shop or fenbu://localhost.',
  },
  ENGINE_SCHEME_UNKNOWN: {
    outcome: 'not-executed',
    meaning: 'No engine has this URL scheme.',
    remedy: 'Check the spelling against the schemes in the message.',
  },
  ENGINE_WRONG_ROLE: {
    outcome: 'not-executed',
    meaning: 'The engine does not support the requested role, such as a static: URL for coordination.',
    remedy: 'Use one of the schemes that the message lists.',
  },
  ENGINE_DRIVER_MISSING: {
    outcome: 'not-executed',
    meaning: 'The driver package of this engine is not installed, or cannot be loaded from a bundle.',
    remedy: 'Install the package named in the message, or pass an existing client.',
  },
  ENGINE_REFUSED: {
    outcome: 'not-executed',
    meaning: 'The engine rejected the request.',
    remedy: "The message quotes the engine's error; check permissions and the engine's version.",
  },
  ENGINE_EVICTS: {
    outcome: 'not-executed',
    meaning:
      'Redis evicts keys when it is full, so it could drop held locks, the counts of limiters, or the index of the sessions of a user.',
    remedy:
      'Set maxmemory-policy to noeviction, use another engine, or accept the risk with the option allowEviction.',
  },
  ENGINE_TABLE_MISSING: {
    outcome: 'not-executed',
    meaning:
      "One of fenbu's tables is missing or outdated, and fenbu cannot create or upgrade it, as when the option createTables is false. An outbox also reports a missing privilege on its tables with this code.",
    remedy:
      'Follow the message. Usually, check the database and the schema, and then run fenbu schema migrate, or apply the output of fenbu schema sql with your migration tool.',
  },
  ENGINE_UNREACHABLE: {
    outcome: 'not-executed',
    meaning: 'An engine did not answer in time.',
    remedy: 'Check that it is running and that the host, port and TLS settings are correct; see the cause.',
  },
  ENGINE_CLOSED: {
    outcome: 'not-executed',
    meaning: 'A connection, or a handle of a shared one, was used after it was closed.',
    remedy: 'Close the handle later, or connect again.',
  },
}

export const engineError: (
  code: EngineErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<EngineErrorCode> = errorFactory(ENGINE_ERRORS)

export function closedError(url: string): Error {
  return engineError('ENGINE_CLOSED', `the connection to ${url} was closed`)
}
