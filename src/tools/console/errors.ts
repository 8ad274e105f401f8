import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

type ConsoleErrorCode =
  | 'CONSOLE_BUSY'
  | 'CONSOLE_NO_COMMAND'
  | 'CONSOLE_ORIGIN_REFUSED'
  | 'CONSOLE_READ_ONLY'
  | 'CONSOLE_REQUEST_INVALID'
  | 'CONSOLE_TOKEN_INVALID'

/** Refusals of the console's HTTP server. */
export const CONSOLE_ERRORS: ErrorTable<ConsoleErrorCode> = {
  CONSOLE_BUSY: {
    outcome: 'not-executed',
    meaning: 'Another action of this console is running on the same queue, database or decision log.',
    remedy: 'Wait until it has ended.',
  },
  CONSOLE_NO_COMMAND: {
    outcome: 'not-executed',
    meaning: 'An action has no equivalent command, because no shell can pass one of its arguments.',
    remedy: 'Run the action in a console that was started with --write.',
  },
  CONSOLE_ORIGIN_REFUSED: {
    outcome: 'not-executed',
    meaning: 'The request comes from another site, or its Host is not 127.0.0.1, localhost or [::1].',
    remedy: 'Open the link that fenbu console has printed. From another machine, use an SSH tunnel.',
  },
  CONSOLE_READ_ONLY: {
    outcome: 'not-executed',
    meaning: 'The console runs no actions, because it was started without --write.',
    remedy: 'Start it with --write, or run the equivalent command.',
  },
  CONSOLE_REQUEST_INVALID: {
    outcome: 'not-executed',
    meaning: 'The path, the query or the body of a request to the console is invalid or too large.',
    remedy: 'Correct the value that the message names.',
  },
  CONSOLE_TOKEN_INVALID: {
    outcome: 'not-executed',
    meaning: 'The request lacks the token of this console. Each start has a new one.',
    remedy: 'Open the link that fenbu console has printed.',
  },
}

export const consoleError: (
  code: ConsoleErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<ConsoleErrorCode> = errorFactory(CONSOLE_ERRORS)
