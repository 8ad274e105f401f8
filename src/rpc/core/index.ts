export type {
  InputOf,
  OutputOf,
  SchemaIssue,
  SchemaResult,
  StandardSchema,
} from '../../platform/base/index.ts'
export { boundedIssue, ISSUES_MAX, type Issue, issueText } from '../../platform/base/index.ts'
export {
  argumentsWith,
  CALLBACK_BYTES_MAX,
  CALLBACKS_PER_CALL_MAX,
  CALLBACKS_PER_CONNECTION_MAX,
  encodeCallbackBody,
  FUNCTIONS_MAX,
  failedReply,
  replyError,
  returnedReply,
  wireArguments,
} from './calls/callbacks.ts'
export { CANCELS_MAX, CANCELS_PER_SECOND, CancelBudget } from './calls/cancel-budget.ts'
export { ClientCalls, type LostCalls, type WrittenCall } from './calls/client-calls.ts'
export { type Deadline, DeadlineWheel, TICK_MS } from './calls/deadline-wheel.ts'
export { type DedupeStatus, type KeyEntry, KeyTable } from './calls/key-table.ts'
export {
  DURATION_BOUNDS_SECONDS,
  MethodStatistics,
  OK_CODE,
} from './calls/method-statistics.ts'
export { type CallSummary, RecentCalls } from './calls/recent-calls.ts'
export { type AdmitResult, ServerCalls } from './calls/server-calls.ts'
export { declarationOf, declaredOutcome, declareOutcome } from './errors/declared-outcome.ts'
export { RPC_ERRORS, type RpcErrorCode, rpcError } from './errors/errors.ts'
export { asExecuted } from './errors/executed-error.ts'
export {
  decodeError,
  ERROR_CODE,
  encodeError,
  OUTCOMES,
  RemoteError,
  type RemoteFailure,
  withoutDetails,
} from './errors/remote-failure.ts'
export { Assembly } from './flow/assembly.ts'
export { Bodies, type Body } from './flow/bodies.ts'
export {
  connectionWindowBytes,
  FRAGMENT_BYTES,
  FRAME_COST_BYTES,
  messageCost,
  STREAM_COST_MAX,
  STREAM_WINDOW_BYTES,
  streamCost,
  TIMEOUT_MS_MAX,
} from './flow/flow.ts'
export { frameCost, IncomingStream, type ReceivedMessage } from './flow/incoming-stream.ts'
export { OutgoingStream } from './flow/outgoing-stream.ts'
export { ReceiveWindow } from './flow/receive-window.ts'
export { type OutgoingMessage, SendQueue } from './flow/send-queue.ts'
export { SendWindow } from './flow/send-window.ts'
export { type CallbackDefinition, CallbackSchema, callback } from './schema/callback-schema.ts'
export {
  type AnyErrorDefinition,
  DefinedError,
  type DefinedErrorOptions,
  type DefineErrorOptions,
  defineError,
  type ErrorDefinition,
  type ErrorOf,
} from './schema/error-definition.ts'
export { InputInvalid, type InputIssues } from './schema/input-invalid.ts'
export type {
  ErrorsOf,
  ImplementationOf,
  MethodDefinition,
  MethodDefinitions,
  ServiceOf,
} from './schema/method-definition.ts'
export {
  type AnyServiceDefinition,
  type DefineServiceOptions,
  defineService,
  definitionsByCode,
  errorsOf,
  idempotentNames,
  type ServiceDefinition,
} from './schema/service-definition.ts'
export {
  describeSchema,
  describeService,
  type MethodDescription,
  type MethodKind,
  type SchemaDescription,
  type SchemaSide,
  type ServiceDescription,
} from './schema/service-description.ts'
export { STATISTICS_SERVICE } from './services/built-in-names.ts'
export { DEFINITIONS_MAX, Definitions } from './services/definitions.ts'
export { findMethod, type MethodNames, recentCallsOf, unknownMethod } from './services/method-lookup.ts'
export {
  DEDUPLICATED_METADATA,
  IDEMPOTENT_METADATA,
  isLocalName,
  LOCAL_NAMES,
  type LocalName,
  type MethodName,
  NOT_DEDUPLICATED,
} from './services/remote-names.ts'
export {
  BUILT_IN_PREFIX,
  type Deduplication,
  type ProvidedMethod,
  type ProvidedService,
  ServiceTable,
} from './services/service-table.ts'
export { checkVersion, compareVersions, VersionRange } from './services/version-range.ts'
export {
  COMPRESSION_ALGORITHMS,
  type CompressedBody,
  compressionInvalid,
  decodeCompressed,
  encodeCompressed,
  INFLATION_FREE_BYTES,
  INFLATION_RATIO_MAX,
} from './wire/compressed-body.ts'
export {
  beginFrame,
  CALL_ID_MAX,
  decodeFrame,
  encodeFrame,
  endFrame,
  HEADER_BYTES,
  LENGTH_BYTES,
} from './wire/frame-codec.ts'
export { agreedFlags, type FrameFrom, permittedFrame } from './wire/frame-rules.ts'
export {
  type AnyFrame,
  AUTH_METHOD,
  CANCEL_REASON,
  type FeatureName,
  type FieldType,
  FRAMES,
  type Frame,
  type FrameFields,
  type FrameName,
  type FrameSpec,
  GOAWAY_REASON,
} from './wire/frames.ts'
export {
  type Agreement,
  agree,
  CODEC_IDS,
  codecIds,
  FEATURE_BITS,
  FEATURES,
  featuresWithout,
  type Hello,
  helloWithout,
  PROTOCOL_VERSION,
} from './wire/handshake.ts'
export {
  CallView,
  encodeCall,
  encodeResult,
  encodeResultHead,
  frameCallId,
  frameType,
  resultFlags,
  resultHandlerMicros,
  resultValueStart,
} from './wire/hot-frames.ts'
export {
  decodeMetadata,
  encodeMetadata,
  IDEMPOTENCY_KEY,
  INHERITED_KEYS,
  inheritedMetadata,
  LIMIT_KEY,
  METADATA_BYTES_MAX,
  METADATA_ENTRIES_MAX,
  type Metadata,
  NO_METADATA,
  PRIORITY_KEY,
  STREAM_TIMEOUT_KEY,
  STREAM_TIMEOUT_MS_DEFAULT,
  STREAM_TIMEOUT_MS_MAX,
  streamTimeoutMs,
  TAG_KEY,
} from './wire/metadata.ts'
export { checkPreface, FRAMING_VERSION, frameLength, isPreface, PREFACE } from './wire/preface.ts'
