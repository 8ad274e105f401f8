export type {
  InputOf,
  OutputOf,
  SchemaIssue,
  SchemaResult,
  StandardSchema,
} from '../../base/index.ts'
export { Assembly } from './assembly.ts'
export { Bodies, type Body } from './bodies.ts'
export { type CallbackDefinition, CallbackSchema, callback } from './callback-schema.ts'
export {
  argumentsWith,
  CALLBACK_BYTES_MAX,
  CALLBACKS_PER_CALL_MAX,
  CALLBACKS_PER_CONNECTION_MAX,
  crossingArguments,
  encodeCallbackBody,
  FUNCTIONS_MAX,
  failedReply,
  replyError,
  returnedReply,
} from './callbacks.ts'
export { CANCELS_MAX, CANCELS_PER_SECOND, CancelBudget } from './cancel-budget.ts'
export { ClientCalls, type LostCalls, type WrittenCall } from './client-calls.ts'
export { type Codec, DEPTH_MAX } from './codec/codec.ts'
export type { HostTypes } from './codec/host-types.ts'
export { jsonCodec } from './codec/json.ts'
export { messagePackCodec } from './codec/messagepack.ts'
export { unencodableIn } from './codec/plain-value.ts'
export {
  COMPRESSION_ALGORITHMS,
  type CompressedBody,
  compressionInvalid,
  decodeCompressed,
  encodeCompressed,
  INFLATION_FREE_BYTES,
  INFLATION_RATIO_MAX,
} from './compressed-body.ts'
export { type Deadline, DeadlineWheel, TICK_MS } from './deadline-wheel.ts'
export { declaredOutcome, declareOutcome } from './declared-outcome.ts'
export { DEFINITIONS_MAX, Definitions } from './definitions.ts'
export {
  type AnyErrorDefinition,
  DefinedError,
  type DefinedErrorOptions,
  type DefineErrorOptions,
  defineError,
  type ErrorDefinition,
  type ErrorOf,
} from './error-definition.ts'
export { RPC_ERRORS, type RpcErrorCode, rpcError } from './errors.ts'
export { asExecuted } from './executed-error.ts'
export { expose, prometheusText } from './exposition.ts'
export {
  connectionWindowBytes,
  FRAGMENT_BYTES,
  FRAME_COST_BYTES,
  messageCost,
  STREAM_COST_MAX,
  STREAM_WINDOW_BYTES,
  streamCost,
  TIMEOUT_MS_MAX,
} from './flow.ts'
export {
  beginFrame,
  CALL_ID_MAX,
  decodeFrame,
  encodeFrame,
  endFrame,
  HEADER_BYTES,
  LENGTH_BYTES,
} from './frame-codec.ts'
export { agreedFlags, type FrameFrom, permittedFrame } from './frame-rules.ts'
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
} from './frames.ts'
export {
  type Agreement,
  agree,
  CODEC_IDS,
  type CodecName,
  FEATURE_BITS,
  FEATURES,
  featuresWithout,
  type Hello,
  helloWithout,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
} from './handshake.ts'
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
} from './hot-frames.ts'
export { frameCost, IncomingStream, type ReceivedMessage } from './incoming-stream.ts'
export {
  boundedIssue,
  InputInvalid,
  type InputIssues,
  ISSUES_MAX,
  type Issue,
  issueText,
} from './input-invalid.ts'
export { type DedupeStatus, type KeyEntry, KeyTable } from './key-table.ts'
export {
  decodeMetadata,
  encodeMetadata,
  IDEMPOTENCY_KEY,
  INHERITED_KEYS,
  inheritedMetadata,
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
} from './metadata.ts'
export type {
  ErrorsOf,
  ImplementationOf,
  MethodDefinition,
  MethodDefinitions,
  ServiceOf,
} from './method-definition.ts'
export { findMethod, type MethodNames, unknownMethod } from './method-lookup.ts'
export { DURATION_BOUNDS_SECONDS, durationSamples, MethodStatistics, OK_CODE } from './method-statistics.ts'
export {
  type HistogramSample,
  type MetricFamily,
  type MetricSample,
  type MetricSource,
  Metrics,
} from './metrics.ts'
export { OutgoingStream } from './outgoing-stream.ts'
export { checkPreface, FRAMING_VERSION, frameLength, isPreface, PREFACE } from './preface.ts'
export { ReceiveWindow } from './receive-window.ts'
export {
  decodeError,
  ERROR_CODE,
  encodeError,
  RemoteError,
  type RemoteFailure,
  withoutDetails,
} from './remote-failure.ts'
export {
  DEDUPLICATED_METADATA,
  IDEMPOTENT_METADATA,
  isLocalName,
  LOCAL_NAMES,
  type LocalName,
  type MethodName,
} from './remote-names.ts'
export { type OutgoingMessage, SendQueue } from './send-queue.ts'
export { SendWindow } from './send-window.ts'
export { type Admission, ServerCalls } from './server-calls.ts'
export {
  type AnyServiceDefinition,
  type DefineServiceOptions,
  defineService,
  definitionsByCode,
  errorsOf,
  idempotentNames,
  type ServiceDefinition,
} from './service-definition.ts'
export {
  describeService,
  type MethodDescription,
  type MethodKind,
  type SchemaDescription,
  type ServiceDescription,
} from './service-description.ts'
export {
  BUILT_IN_PREFIX,
  type Deduplication,
  type ProvidedMethod,
  type ProvidedService,
  ServiceTable,
} from './service-table.ts'
export { checkVersion, compareVersions, VersionRange } from './version-range.ts'
