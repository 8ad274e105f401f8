import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../platform/base/index.ts'

export type AppErrorCode = 'APP_ENGINE_UNREACHABLE' | 'APP_NOT_CONNECTED' | 'APP_CLOSED'

/** Error codes of `connect()` and of the application object. */
export const APP_ERRORS: ErrorTable<AppErrorCode> = {
  APP_ENGINE_UNREACHABLE: {
    outcome: 'not-executed',
    meaning: 'An engine did not answer connect() within the time limit.',
    remedy:
      'The message names the engine. Check that it is running, that its URL is correct, and whether it requires TLS or a client certificate (tls); or raise timeoutMs.',
  },
  APP_NOT_CONNECTED: {
    outcome: 'not-executed',
    meaning: 'A capability was used for which connect() was given no engine.',
    remedy: 'Name the engine in connect(), such as { coordination: "zookeeper://zk1:2181" }.',
  },
  APP_CLOSED: {
    outcome: 'not-executed',
    meaning: 'An application was used after close().',
    remedy: 'Close it later, or connect again.',
  },
}

export const appError: (
  code: AppErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<AppErrorCode> = errorFactory(APP_ERRORS)
