export { MQ_ERRORS, type MqErrorCode, mqError, type ReplyErrorCode } from './errors.ts'
export { FREQUENT_HEARTBEAT_MS, FREQUENT_HEARTBEATS } from './extensions.ts'
export {
  EMPTY_TABLE,
  type FieldTable,
  type FieldValue,
  isFloatField,
  isSameValue,
  readTable,
  TABLE_DEPTH_MAX,
  type Timestamp,
  withWireTypes,
  writeEntry,
  writeShortString,
  writeTable,
} from './field-table.ts'
export {
  brokerFrameBytes,
  channelOf,
  FRAME_BYTES_MAX,
  FRAME_BYTES_MIN,
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_OVERHEAD_BYTES,
  FRAME_TYPE,
  frameBytes,
  isProtocolHeader,
  PROTOCOL_HEADER,
} from './frame.ts'
export { methodKeyAt, readMethod, writeMethod } from './method-codec.ts'
export {
  type AnyMethod,
  METHODS,
  type Method,
  type MethodFields,
  type MethodName,
  type MethodSpec,
} from './methods.ts'
export {
  checkProperties,
  type MessageProperties,
  PROPERTIES,
  PROPERTY_FLAG,
  type PropertyChanges,
  type PropertyName,
  propertyAt,
  readProperties,
  writeChangedProperties,
  writeProperties,
} from './properties.ts'
export { errorCodeOf, REPLY_CODES, type ReplyCode, replyError, replyText } from './reply-codes.ts'
