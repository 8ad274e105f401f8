import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../../base/index.ts'

export type IdErrorCode =
  | 'ID_CLOCK_BEHIND'
  | 'ID_RESERVATION_OVER'
  | 'ID_TIME_FULL'
  | 'ID_BUFFER_EMPTY'
  | 'ID_SOURCE_FAILED'
  | 'ID_SOURCE_UNSAFE'
  | 'ID_SOURCE_REWOUND'
  | 'ID_TIMEOUT'
  | 'ID_INVALID'
  | 'ID_KEY_UNKNOWN'
  | 'ID_CLOSED'

/** Errors of generated ids. None of them ever stands for an id that was given. */
export const ID_ERRORS: ErrorTable<IdErrorCode> = {
  ID_CLOCK_BEHIND: {
    outcome: 'not-executed',
    meaning:
      'The clock was set back, or so many ids were taken at once, that the next one would lie too far ahead of it.',
    remedy:
      'Wait with take() instead of next(); the message says how long. Check the time service of the machine.',
  },
  ID_RESERVATION_OVER: {
    outcome: 'not-executed',
    meaning: 'The time that was reserved for this worker number is used up, and could not be extended.',
    remedy:
      'Bring back what gives out worker numbers; ids go on by themselves. Another worker may have the number by now.',
  },
  ID_TIME_FULL: {
    outcome: 'not-executed',
    meaning: 'The time no longer fits into the bits that the layout has for it, or lies before its epoch.',
    remedy:
      'Check the clock and epochMs. If the time is over: more timeBits where the layout has bits to spare; else another name with a later epoch, whose ids must be kept apart from the old ones.',
  },
  ID_BUFFER_EMPTY: {
    outcome: 'not-executed',
    meaning: 'The reserved ids are used up and the next ones are not here yet.',
    remedy: 'Wait with take() instead of next(); raise the step if this happens often.',
  },
  ID_SOURCE_FAILED: {
    outcome: 'not-executed',
    meaning: 'The store that gives out ranges of ids did not answer, or gave something that cannot be right.',
    remedy: 'The cause tells what it said; the next call asks again.',
  },
  ID_SOURCE_UNSAFE: {
    outcome: 'not-executed',
    meaning:
      'Redis, MariaDB or MySQL is set up so that it can forget which ids it gave; or a Redis has no record of ids.',
    remedy: 'The message says what to change; the guide on ids says what to do if its data is lost.',
  },
  ID_SOURCE_REWOUND: {
    outcome: 'not-executed',
    meaning:
      'The engine has forgotten ids that it gave to this generator: its data was deleted or restored. The generator stays stopped.',
    remedy:
      'Stop all processes that make these ids; the guide on ids says how to begin again. A restart alone repeats ids.',
  },
  ID_TIMEOUT: {
    outcome: 'not-executed',
    meaning: 'take() waited for an id as long as it was allowed to.',
    remedy: 'The status of the ids says what is missing; raise timeoutMs if that is a matter of time.',
  },
  ID_INVALID: {
    outcome: 'not-executed',
    meaning: 'A text or number is no id of that kind.',
    remedy: 'Treat it like an id that does not exist; the message says what an id looks like.',
  },
  ID_KEY_UNKNOWN: {
    outcome: 'not-executed',
    meaning: 'A sealed id names a key that is not in the list.',
    remedy: 'Keep old keys in the list for as long as ids that they sealed are about.',
  },
  ID_CLOSED: {
    outcome: 'not-executed',
    meaning: 'A source of ids was used after close().',
    remedy: 'Close it later.',
  },
}

export const idError: (
  code: IdErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<IdErrorCode> = errorFactory(ID_ERRORS)
