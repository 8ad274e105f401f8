import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../../../base/index.ts'

export type RpcErrorCode =
  | 'RPC_PREFACE_INVALID'
  | 'RPC_VERSION_MISMATCH'
  | 'RPC_CODEC_MISMATCH'
  | 'RPC_FRAME_INVALID'
  | 'RPC_FRAME_UNSUPPORTED'
  | 'RPC_PROTOCOL_VIOLATION'
  | 'RPC_DEFINITION_LIMIT'
  | 'RPC_UNAUTHENTICATED'
  | 'RPC_UNAUTHORIZED'
  | 'RPC_NO_INSTANCE'
  | 'RPC_UNREACHABLE'
  | 'RPC_CONNECTION_LOST'
  | 'RPC_INSTANCE_SILENT'
  | 'RPC_DEADLINE_EXCEEDED'
  | 'RPC_CANCELLED'
  | 'RPC_OVERLOADED'
  | 'RPC_QUEUE_FULL'
  | 'RPC_DRAINING'
  | 'RPC_NO_SUCH_SERVICE'
  | 'RPC_NO_SUCH_METHOD'
  | 'RPC_BODY_INVALID'
  | 'RPC_VALUE_UNENCODABLE'
  | 'RPC_INPUT_INVALID'
  | 'RPC_OUTPUT_INVALID'
  | 'RPC_PAYLOAD_TOO_LARGE'
  | 'RPC_COMPRESSION_INVALID'
  | 'RPC_METADATA_INVALID'
  | 'RPC_REQUEST_INVALID'
  | 'RPC_INTERNAL'
  | 'RPC_STREAMS_UNSUPPORTED'
  | 'RPC_NOT_A_STREAM'
  | 'RPC_IS_A_STREAM'
  | 'RPC_STREAM_STALLED'
  | 'RPC_STREAM_UNREAD'
  | 'RPC_CALLBACKS_UNSUPPORTED'
  | 'RPC_CALLBACK_INVALID'
  | 'RPC_CALLBACK_ENDED'
  | 'RPC_CALLBACK_LIMIT'
  | 'RPC_CALLBACK_FAILED'
  | 'RPC_NOT_REMOTE'
  | 'RPC_METHODS_INVALID'
  | 'RPC_ALREADY_PROVIDED'
  | 'RPC_NO_CURRENT_CALL'
  | 'RPC_KEY_REUSED'
  | 'RPC_KEY_UNANSWERED'
  | 'RPC_KEYS_FULL'
  | 'RPC_CLOSED'

/** Errors of calls and of the connections that carry them. */
export const RPC_ERRORS: ErrorTable<RpcErrorCode> = {
  RPC_PREFACE_INVALID: {
    outcome: 'not-executed',
    meaning: 'The first bytes of a connection are not those of this protocol.',
    remedy: 'Check host and port: something else listens or calls there.',
  },
  RPC_VERSION_MISMATCH: {
    outcome: 'not-executed',
    meaning: 'The two sides have no protocol version in common.',
    remedy: 'The message gives both ranges; upgrade the older side.',
  },
  RPC_CODEC_MISMATCH: {
    outcome: 'not-executed',
    meaning: 'The two sides have no codec in common.',
    remedy: 'Allow messagepack or json on both sides.',
  },
  RPC_FRAME_INVALID: {
    outcome: 'unknown',
    meaning: 'A frame has an unknown type or fields that do not fit; the connection was closed.',
    remedy: 'The peer is broken, hostile, or speaks another version.',
  },
  RPC_FRAME_UNSUPPORTED: {
    outcome: 'not-executed',
    meaning: 'A frame type is reserved for a feature that this version does not have.',
    remedy: 'Send such frames only after the peer announced the feature in its HELLO.',
  },
  RPC_PROTOCOL_VIOLATION: {
    outcome: 'unknown',
    meaning: 'A frame came where the protocol does not allow it; the connection was closed.',
    remedy: 'The peer is broken or hostile; the message names the rule.',
  },
  RPC_DEFINITION_LIMIT: {
    outcome: 'not-executed',
    meaning: 'A connection defined more methods than the server keeps for one connection.',
    remedy: 'Open another connection for further methods, as the client of this library does by itself.',
  },
  RPC_UNAUTHENTICATED: {
    outcome: 'not-executed',
    meaning: 'One side did not prove to the other who it is, so that no call was made.',
    remedy:
      'Check the credentials of the client and what the server accepts; the message says which side refused.',
  },
  RPC_UNAUTHORIZED: {
    outcome: 'not-executed',
    meaning: 'The server knows who calls, and does not let that principal call this method.',
    remedy: 'Call as someone who may, or change what authorize answers for this principal.',
  },
  RPC_NO_INSTANCE: {
    outcome: 'not-executed',
    meaning: 'The registry lists no instance of the service that fits version and group and takes calls.',
    remedy: 'Start a provider, or correct service, version or group; the message says what is listed.',
  },
  RPC_UNREACHABLE: {
    outcome: 'not-executed',
    meaning: 'No connection to the instance could be made.',
    remedy: 'Check that the provider runs and that its registered address can be reached; see the cause.',
  },
  RPC_CONNECTION_LOST: {
    outcome: 'unknown',
    meaning: 'The connection broke while the call was under way.',
    remedy: 'Call again if the method may run twice; declare it idempotent to have that done for you.',
  },
  RPC_INSTANCE_SILENT: {
    outcome: 'unknown',
    meaning: 'The instance gave no sign of life while the call was under way, and the attempt was given up.',
    remedy: 'The provider is frozen, blocks its event loop, or the network swallows its packets.',
  },
  RPC_DEADLINE_EXCEEDED: {
    outcome: 'unknown',
    meaning: 'The call took longer than its deadline allows.',
    remedy: 'Raise timeoutMs, or make the method faster; look at the journey of the call for the slow part.',
  },
  RPC_CANCELLED: {
    outcome: 'unknown',
    meaning: 'The caller no longer wants the answer.',
    remedy: 'Nothing: a handler sees this as the reason of its signal.',
  },
  RPC_OVERLOADED: {
    outcome: 'not-executed',
    meaning: 'The server has as many calls in flight as it allows, and refused this one before the handler.',
    remedy: 'Call less at once, add providers, or raise maxInFlight.',
  },
  RPC_QUEUE_FULL: {
    outcome: 'not-executed',
    meaning:
      'Too many calls wait for a connection to this address, for its answers, or for the first list of instances.',
    remedy:
      'The registry or the provider is unreachable, or too slow for this load; call less at once or add providers.',
  },
  RPC_DRAINING: {
    outcome: 'not-executed',
    meaning: 'The server is about to stop and takes no new calls.',
    remedy: 'Call another instance, as the client of this library does by itself.',
  },
  RPC_NO_SUCH_SERVICE: {
    outcome: 'not-executed',
    meaning: 'The server provides no such service in that group and version.',
    remedy: 'Check name, group and version; the registry may list an instance that is gone.',
  },
  RPC_NO_SUCH_METHOD: {
    outcome: 'not-executed',
    meaning: 'The service has no remote method of that name.',
    remedy: 'Check the name; a class instance exposes only what provide() lists in methods.',
  },
  RPC_BODY_INVALID: {
    outcome: 'not-executed',
    meaning: 'Arguments or a result cannot be decoded.',
    remedy: 'The sender is broken or hostile, or nests deeper than 64 levels.',
  },
  RPC_VALUE_UNENCODABLE: {
    outcome: 'not-executed',
    meaning: 'A value has no form on the wire, such as a function, a promise or a cycle.',
    remedy: 'Pass plain data: objects, arrays, strings, numbers, bigint, Date, Map, Set, Uint8Array.',
  },
  RPC_INPUT_INVALID: {
    outcome: 'not-executed',
    meaning: 'Arguments of a call do not fit the schemas of the method, which was not run.',
    remedy: 'Correct what the message names; InputInvalid.is(error) gives all issues with their paths.',
  },
  RPC_OUTPUT_INVALID: {
    outcome: 'executed',
    meaning: 'A method ran, and its answer does not fit its schema; the answer stays at the provider.',
    remedy:
      'Look for the id of the message in the log of the provider, and correct the method or its schema.',
  },
  RPC_PAYLOAD_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: 'A message is longer than the peer accepts.',
    remedy: 'Send less at once, or raise maxFrameBytes at the receiver.',
  },
  RPC_COMPRESSION_INVALID: {
    outcome: 'not-executed',
    meaning:
      'A compressed body does not inflate to what it says, or would inflate to a hundred times its size and more.',
    remedy: 'The sender is broken or hostile; this library sends what compresses so well as it is.',
  },
  RPC_METADATA_INVALID: {
    outcome: 'not-executed',
    meaning: 'The metadata of a call is malformed or above its bounds.',
    remedy: 'Metadata is for a few short texts: at most 64 entries and 8 KiB.',
  },
  RPC_REQUEST_INVALID: {
    outcome: 'not-executed',
    meaning: 'An HTTP request is no call: its path, method, type, host or a header says something else.',
    remedy: 'Send POST /service/method with Content-Type: application/json; the message names what is wrong.',
  },
  RPC_INTERNAL: {
    outcome: 'unknown',
    meaning: 'The handler failed with an error that is not meant for callers.',
    remedy:
      'Look for the id of the message in the log of the provider; throw a FenbuError to tell callers more.',
  },
  RPC_STREAMS_UNSUPPORTED: {
    outcome: 'executed',
    meaning: 'A call needs a stream, and the other side has not announced that it carries streams.',
    remedy: 'Upgrade the older side, or use a method with single values.',
  },
  RPC_NOT_A_STREAM: {
    outcome: 'executed',
    meaning: 'The answer of a method that returns one value was iterated.',
    remedy: 'Use await instead of for await.',
  },
  RPC_IS_A_STREAM: {
    outcome: 'executed',
    meaning: 'The answer of a method that streams was awaited like one value.',
    remedy: 'Use for await instead of await; the same call can still be iterated.',
  },
  RPC_STREAM_STALLED: {
    outcome: 'executed',
    meaning: 'A stream waited too long for its consumer to take messages, and the server ended it.',
    remedy: 'Read faster, end the stream instead of leaving it unread, or raise streamStallMs of the server.',
  },
  RPC_STREAM_UNREAD: {
    outcome: 'executed',
    meaning: 'Nobody iterated a stream for a minute after it was opened, so the client ended it.',
    remedy: 'Iterate what a streaming method returns, or do not call it.',
  },
  RPC_CALLBACKS_UNSUPPORTED: {
    outcome: 'not-executed',
    meaning:
      'A call brings a function to where none can be called, or brings none to a method that needs one.',
    remedy: 'Call such methods over the binary protocol with a current version; HTTP takes values alone.',
  },
  RPC_CALLBACK_INVALID: {
    outcome: 'executed',
    meaning:
      'What a function of a caller was given, or what it returned, does not fit the schema that callback() has for it.',
    remedy: 'Read the cause of the error: it has the issues. The handler is at fault for what it gave.',
  },
  RPC_CALLBACK_ENDED: {
    outcome: 'not-executed',
    meaning: 'A function of a caller was called after the call that brought it had ended.',
    remedy:
      'Call it before the handler returns, or return a stream that lives longer; await what it returns.',
  },
  RPC_CALLBACK_LIMIT: {
    outcome: 'not-executed',
    meaning: 'A handler called functions of its caller faster than they answer.',
    remedy: 'Await what such a function returns before calling it again, or answer with a stream.',
  },
  RPC_CALLBACK_FAILED: {
    outcome: 'unknown',
    meaning: 'A function of a caller failed with an error that is not meant for others.',
    remedy: 'Look for the id of the message in the log of the caller; throw a FenbuError to tell more.',
  },
  RPC_NOT_REMOTE: {
    outcome: 'not-executed',
    meaning: 'A property that is never remote was used like a remote method, or a proxy was written to.',
    remedy: 'Rename the method; then, catch, finally, with and toJSON stay local.',
  },
  RPC_METHODS_INVALID: {
    outcome: 'not-executed',
    meaning: 'What was given to provide() does not say which methods are remote.',
    remedy: 'Give a plain object of functions, or list the methods of a class instance in options.methods.',
  },
  RPC_ALREADY_PROVIDED: {
    outcome: 'not-executed',
    meaning: 'This server already provides that service in the same group and version.',
    remedy: 'Withdraw the first one, or use another group or version.',
  },
  RPC_NO_CURRENT_CALL: {
    outcome: 'not-executed',
    meaning: 'currentCall() was used outside a handler.',
    remedy: 'Use it in a remote method or in what that method awaits.',
  },
  RPC_KEY_REUSED: {
    outcome: 'not-executed',
    meaning: 'An idempotency key came again with other arguments than the first time.',
    remedy: 'Make a new key for each piece of work, and repeat a call with exactly the arguments it had.',
  },
  RPC_KEY_UNANSWERED: {
    outcome: 'unknown',
    meaning:
      'A call with this idempotency key was begun before, and how it ended is not known or was not kept.',
    remedy: 'Look at what the method leaves behind whether it ran; a new key makes it run again.',
  },
  RPC_KEYS_FULL: {
    outcome: 'not-executed',
    meaning: 'The provider keeps as many idempotency keys as it may, and takes no new ones.',
    remedy: 'Raise maxEntries or maxBytes, lower ttlMs, or give keys only to calls that need them.',
  },
  RPC_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The client or server was closed.',
    remedy: 'Do not use it after close().',
  },
}

export const rpcError: (
  code: RpcErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<RpcErrorCode> = errorFactory(RPC_ERRORS)
