import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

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

/** Errors of id generators. A call that fails has issued no id. */
export const ID_ERRORS: ErrorTable<IdErrorCode> = {
  ID_CLOCK_BEHIND: {
    outcome: 'not-executed',
    meaning:
      'The next id would be more than aheadMsMax ahead of the clock: the clock was set back, or a burst used up the sequence.',
    remedy:
      'Use take(), which waits, instead of next(); the message gives the delay. Check the time synchronization of the machine.',
  },
  ID_RESERVATION_OVER: {
    outcome: 'not-executed',
    meaning: 'The time reserved for this worker id is used up and could not be extended.',
    remedy:
      'Restore the engine that allocates worker ids; the generator then resumes by itself, possibly with another worker id.',
  },
  ID_TIME_FULL: {
    outcome: 'not-executed',
    meaning: 'The current time does not fit into the time bits of the layout, or is before its epoch.',
    remedy:
      'Check the clock and epochMs. If the time bits are exhausted, raise timeBits if the layout has spare bits; otherwise use a new name with a later epoch, and keep its ids apart from the old ones.',
  },
  ID_BUFFER_EMPTY: {
    outcome: 'not-executed',
    meaning: 'The prefetched ids are used up and the next range has not arrived.',
    remedy: 'Use take(), which waits, instead of next(). Raise stepMin if this happens often.',
  },
  ID_SOURCE_FAILED: {
    outcome: 'not-executed',
    meaning: 'The store that allocates ids did not answer, or returned an invalid value.',
    remedy: 'See the cause. The next call retries.',
  },
  ID_SOURCE_UNSAFE: {
    outcome: 'not-executed',
    meaning:
      'Redis, MariaDB or MySQL is configured so that it can lose acknowledged writes, or Redis has not been initialized for ids.',
    remedy: 'Change the setting named in the message. If data was lost, follow the id guide.',
  },
  ID_SOURCE_REWOUND: {
    outcome: 'not-executed',
    meaning:
      'The engine has lost allocations that it made to this generator: its data was deleted or restored. The generator stays stopped.',
    remedy:
      'Stop all processes that generate these ids and follow the id guide. A restart alone repeats ids.',
  },
  ID_TIMEOUT: {
    outcome: 'not-executed',
    meaning: 'take() got no id within timeoutMs.',
    remedy: 'See status.problem of the generator; raise timeoutMs if the engine is merely slow.',
  },
  ID_INVALID: {
    outcome: 'not-executed',
    meaning: 'The value is not a valid id of this form.',
    remedy: 'Treat it as an unknown id. The message describes the expected form.',
  },
  ID_KEY_UNKNOWN: {
    outcome: 'not-executed',
    meaning: 'A sealed id refers to a secret that is not in the list.',
    remedy: 'Keep old secrets in the list as long as ids sealed with them are in use.',
  },
  ID_CLOSED: {
    outcome: 'not-executed',
    meaning: 'An id generator was used after close().',
    remedy: 'Call close() later.',
  },
}

export const idError: (
  code: IdErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<IdErrorCode> = errorFactory(ID_ERRORS)
