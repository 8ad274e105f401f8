import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../../platform/base/index.ts'
import { CODEC_FAILURES } from '../../../platform/bytes/codec/shared.ts'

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
  | 'RPC_HTTP_EXCEPTION'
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
    meaning: 'The first bytes of a connection are not the fenbu RPC preface.',
    remedy: 'Check host and port: the peer uses another protocol.',
  },
  RPC_VERSION_MISMATCH: {
    outcome: 'not-executed',
    meaning: 'The two sides have no protocol version in common.',
    remedy: 'The message gives the versions of both sides; upgrade the older side.',
  },
  RPC_CODEC_MISMATCH: {
    outcome: 'not-executed',
    meaning:
      'The two sides have no codec in common, or the peer lacks the buffers feature that MessagePack requires.',
    remedy: 'Allow messagepack or json on both sides, or upgrade the peer.',
  },
  RPC_FRAME_INVALID: {
    outcome: 'unknown',
    meaning: 'A frame has an unknown type or malformed fields. The connection was closed.',
    remedy: 'Check the peer: it is faulty, malicious, or uses another protocol version.',
  },
  RPC_FRAME_UNSUPPORTED: {
    outcome: 'not-executed',
    meaning: 'A frame or flag belongs to a feature that was not negotiated.',
    remedy: 'Send such frames only after the peer announced the feature in its HELLO.',
  },
  RPC_PROTOCOL_VIOLATION: {
    outcome: 'unknown',
    meaning: 'A frame arrived where the protocol does not allow it. The connection was closed.',
    remedy: 'Check the peer: it is faulty or malicious. The message names the violated rule.',
  },
  RPC_DEFINITION_LIMIT: {
    outcome: 'not-executed',
    meaning: 'A client defined more methods than the server allows on one connection.',
    remedy: 'Open another connection for further methods. The fenbu client does this automatically.',
  },
  RPC_UNAUTHENTICATED: {
    outcome: 'not-executed',
    meaning: 'The client or the server failed authentication, so the call was not made.',
    remedy:
      "Compare the client's credentials with the server's authenticate option. The message says which side refused.",
  },
  RPC_UNAUTHORIZED: {
    outcome: 'not-executed',
    meaning: "The server's authorize hook does not allow this principal to call this method.",
    remedy: 'Use credentials that are allowed, or change the authorize hook.',
  },
  RPC_NO_INSTANCE: {
    outcome: 'not-executed',
    meaning:
      'The registry lists no instance of the service that matches version and group and accepts calls.',
    remedy:
      'Start a provider, or correct the service name, version or group. The message shows what is listed.',
  },
  RPC_UNREACHABLE: {
    outcome: 'not-executed',
    meaning: 'The client could not connect to the instance.',
    remedy:
      'Check that the provider is running and its registered address is reachable (advertiseHost). See the cause.',
  },
  RPC_CONNECTION_LOST: {
    outcome: 'unknown',
    meaning: 'The connection was lost while the call was in flight.',
    remedy:
      'Retry if the method is safe to run twice. Declare it idempotent to have the client retry automatically.',
  },
  RPC_INSTANCE_SILENT: {
    outcome: 'unknown',
    meaning: 'The instance sent nothing and did not respond to a PING, so the attempt was abandoned.',
    remedy:
      'Check whether the provider is frozen or blocks its event loop, or the network drops its packets.',
  },
  RPC_DEADLINE_EXCEEDED: {
    outcome: 'unknown',
    meaning: 'The call did not finish before its deadline.',
    remedy:
      'Raise timeoutMs or make the method faster. The call trace (onCallTrace) shows where the time went.',
  },
  RPC_CANCELLED: {
    outcome: 'unknown',
    meaning: 'The caller cancelled the call.',
    remedy: 'No action is needed. A handler sees this error as the reason of its signal.',
  },
  RPC_OVERLOADED: {
    outcome: 'not-executed',
    meaning: 'The server reached its limit on calls in flight or on their memory, and rejected the call.',
    remedy: 'Reduce concurrency, add providers, or raise the limit that the message names.',
  },
  RPC_QUEUE_FULL: {
    outcome: 'not-executed',
    meaning:
      'Too many calls are waiting for a connection, for capacity on it, or for the first instance list.',
    remedy:
      'The registry or the provider is unreachable or too slow. Reduce concurrency, add providers, or raise maxQueued.',
  },
  RPC_DRAINING: {
    outcome: 'not-executed',
    meaning:
      'The server is shutting down and accepts no new calls. With the outcome `unknown`, it has ended a stream or a call that had begun.',
    remedy: 'Call another instance. The fenbu client does this automatically for a call that has not begun.',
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
  ...CODEC_FAILURES,
  RPC_INPUT_INVALID: {
    outcome: 'not-executed',
    meaning: 'The arguments do not match the schemas of the method, which did not run.',
    remedy: 'Correct what the message names; InputInvalid.is(error) gives all issues with their paths.',
  },
  RPC_OUTPUT_INVALID: {
    outcome: 'executed',
    meaning: 'The method ran, but its result does not match its schema and was not sent.',
    remedy: "Search the provider's log for the id in the message, and correct the method or its schema.",
  },
  RPC_PAYLOAD_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: 'A message is larger than the receiver accepts.',
    remedy: 'Send smaller messages, use a stream, or raise maxFrameBytes on the receiver.',
  },
  RPC_COMPRESSION_INVALID: {
    outcome: 'not-executed',
    meaning:
      'A compressed body does not inflate to its declared size, or its compression ratio is above 100.',
    remedy:
      'Check the sender: it is faulty or malicious. fenbu sends such highly compressible bodies uncompressed.',
  },
  RPC_METADATA_INVALID: {
    outcome: 'not-executed',
    meaning: 'The metadata of a call is malformed or exceeds its limits.',
    remedy: 'Send at most 64 string entries and 8 KiB of metadata.',
  },
  RPC_REQUEST_INVALID: {
    outcome: 'not-executed',
    meaning:
      'An HTTP request is not a valid call: its path, method, content type, host or a header is wrong.',
    remedy: 'Send POST /service/method with Content-Type: application/json; the message names what is wrong.',
  },
  RPC_INTERNAL: {
    outcome: 'unknown',
    meaning: 'The handler threw an error other than a FenbuError, which is hidden from callers.',
    remedy:
      "Search the provider's log for the id in the message. Throw an error of defineError to send callers a code and message.",
  },
  RPC_HTTP_EXCEPTION: {
    outcome: 'unknown',
    meaning:
      'The handler threw an HttpException of NestJS with a status below 500, or an RpcException. toResponse also gives this code to a 4xx error of Hono, Fastify or express.',
    remedy: 'Handle it as that HTTP response: details.status is its status, and details.response its body.',
  },
  RPC_STREAMS_UNSUPPORTED: {
    outcome: 'executed',
    meaning: 'A call needs a stream, but the peer does not support streams.',
    remedy: 'Use a method with single values, or a peer that supports streams.',
  },
  RPC_NOT_A_STREAM: {
    outcome: 'executed',
    meaning: 'The caller iterated a call whose method returns a single value.',
    remedy: 'Use await instead of for await.',
  },
  RPC_IS_A_STREAM: {
    outcome: 'executed',
    meaning: 'The caller awaited a call whose method returns a stream.',
    remedy:
      'Use for await instead of await; the same call can still be iterated. RxJS takes a call for a promise, so pass its from() an async generator that yields the messages of the call.',
  },
  RPC_STREAM_STALLED: {
    outcome: 'executed',
    meaning: 'The server ended a stream because its consumer read nothing for streamStallMs.',
    remedy: 'Read faster, end the stream instead of leaving it unread, or raise streamStallMs of the server.',
  },
  RPC_STREAM_UNREAD: {
    outcome: 'executed',
    meaning: 'The client cancelled a stream that was not iterated within a minute of being opened.',
    remedy: 'Iterate the result of a streaming method, or do not call it.',
  },
  RPC_CALLBACKS_UNSUPPORTED: {
    outcome: 'not-executed',
    meaning:
      'A call passes a function to a server without callback support, or omits a function that the method requires.',
    remedy: 'Call such methods over the binary protocol with a current version. HTTP cannot carry functions.',
  },
  RPC_CALLBACK_INVALID: {
    outcome: 'executed',
    meaning: 'The arguments or the result of a callback do not match the schemas given to callback().',
    remedy:
      'The cause lists the issues. Fix the handler for wrong arguments, and the caller for a wrong result.',
  },
  RPC_CALLBACK_ENDED: {
    outcome: 'not-executed',
    meaning: 'A handler invoked a callback after its call had ended.',
    remedy:
      'Invoke and await the callback before the handler returns, or return a stream to keep the call open.',
  },
  RPC_CALLBACK_LIMIT: {
    outcome: 'not-executed',
    meaning: 'A handler has too many pending callbacks.',
    remedy: 'Await each callback before invoking the next, or return a stream.',
  },
  RPC_CALLBACK_FAILED: {
    outcome: 'unknown',
    meaning: 'A callback threw an error other than a FenbuError, which is hidden from the handler.',
    remedy:
      "Search the caller's log for the id in the message. Throw an error of defineError to send a code and message.",
  },
  RPC_NOT_REMOTE: {
    outcome: 'not-executed',
    meaning: 'A property that is never remote was used like a remote method, or a proxy was written to.',
    remedy: 'Rename the method; then, catch, finally, with and toJSON stay local.',
  },
  RPC_METHODS_INVALID: {
    outcome: 'not-executed',
    meaning: 'The arguments of provide() or defineService() do not specify a valid set of remote methods.',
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
    remedy: 'Call it in a remote method, or in code that the method awaits.',
  },
  RPC_KEY_REUSED: {
    outcome: 'not-executed',
    meaning:
      'An idempotency key was reused with different arguments or, where it has no scope, with different metadata.',
    remedy:
      'Use a new key for each logical request, and retry with exactly the same arguments. If metadata differs between retries, set deduplicate.scope on the provider.',
  },
  RPC_KEY_UNANSWERED: {
    outcome: 'unknown',
    meaning:
      'A call with this idempotency key was started earlier, but its result is unknown, was not stored or was evicted.',
    remedy: "Check the method's effects to see whether it ran. A new key runs it again.",
  },
  RPC_KEYS_FULL: {
    outcome: 'not-executed',
    meaning: "The provider's durable store of idempotency keys is full.",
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
