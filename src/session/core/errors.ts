import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

export type SessionErrorCode =
  | 'SESSION_STORE_UNAVAILABLE'
  | 'SESSION_VALUE_INVALID'
  | 'SESSION_TOO_LARGE'
  | 'SESSION_RECORD_INVALID'
  | 'SESSION_USER_UNKNOWN'
  | 'SESSION_CLOSED'

/** Errors of `fenbu/session`. */
export const SESSION_ERRORS: ErrorTable<SessionErrorCode> = {
  SESSION_STORE_UNAVAILABLE: {
    outcome: 'unknown',
    meaning: 'The session store did not answer in time, or rejected the request.',
    remedy:
      'Answer 503 and keep the cookie: the session is valid again when the store is back. See the cause.',
  },
  SESSION_VALUE_INVALID: {
    outcome: 'not-executed',
    meaning:
      'A field of the session cannot be written as JSON, or JSON would damage it. The stored session is unchanged.',
    remedy: 'Convert the field that the message names to plain data, or give it a toJSON method.',
  },
  SESSION_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: 'The session would grow beyond maxBytes. The stored session is unchanged.',
    remedy: 'Keep large data elsewhere and its id in the session, or raise maxBytes.',
  },
  SESSION_RECORD_INVALID: {
    outcome: 'not-executed',
    meaning: 'A stored session is damaged, or has a format that this version cannot read.',
    remedy: 'Upgrade fenbu if a later version wrote it; otherwise destroy the session.',
  },
  SESSION_USER_UNKNOWN: {
    outcome: 'executed',
    meaning:
      'destroyAllOf or listOf may have missed sessions, because the default userOf finds no id in their user object. destroyAllOf has ended the others.',
    remedy: "Set the option userOf to a function that returns the user's id, and repeat the call.",
  },
  SESSION_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The session client was used after it was closed.',
    remedy: 'Close the HTTP server before the session client.',
  },
}

export const sessionError: (
  code: SessionErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<SessionErrorCode> = errorFactory(SESSION_ERRORS)
