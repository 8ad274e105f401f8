import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../../base/index.ts'

type CodecErrorCode = 'RPC_BODY_INVALID' | 'RPC_VALUE_UNENCODABLE'

/** Rows of the error table of RPC, whose callers get these errors unchanged. */
export const CODEC_FAILURES: ErrorTable<CodecErrorCode> = {
  RPC_BODY_INVALID: {
    outcome: 'not-executed',
    meaning: 'Arguments or a result cannot be decoded.',
    remedy: 'Check the sender: it is faulty or malicious, or the value is nested deeper than 64 levels.',
  },
  RPC_VALUE_UNENCODABLE: {
    outcome: 'not-executed',
    meaning: 'A value cannot be serialized, such as a nested function, a promise or a cycle.',
    remedy: 'Pass plain data: objects, arrays, strings, numbers, bigint, Date, Map, Set, Uint8Array.',
  },
}

export const codecError: (
  code: CodecErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<CodecErrorCode> = errorFactory(CODEC_FAILURES)
