/** The wire type of a frame field. Integers are big-endian, and text is UTF-8. */
export type FieldType =
  | 'u8'
  | 'u16'
  | 'u32'
  /** u8 length, then that many bytes of UTF-8. */
  | 'text8'
  /** u16 length, then that many bytes of UTF-8. */
  | 'text16'
  /** u8 length, then that many bytes. */
  | 'bytes8'
  /** u16 length, then that many bytes. */
  | 'bytes16'
  /** Exactly eight opaque bytes. */
  | 'opaque8'
  /** Everything up to the end of the frame; only as the last field. */
  | 'rest'

/** An optional feature. Both sides must announce it in HELLO before its frames may be sent. */
export type FeatureName = 'streams' | 'authentication' | 'compression' | 'callbacks' | 'buffers'

export interface FrameSpec {
  readonly type: number
  /** The side that may send the frame. */
  readonly from: 'client' | 'server' | 'both'
  /** `connection`: the call id is 0. `call`: it is not. `either`: id 0 addresses the whole connection. */
  readonly scope: 'connection' | 'call' | 'either'
  /** `reserved`: the type and fields are assigned, but version 1 rejects the frame. */
  readonly state: 'live' | 'reserved'
  /** The feature that the frame requires. */
  readonly feature?: FeatureName
  /** Bits of the flags byte; all others are 0. */
  readonly flags: Readonly<Record<string, number>>
  /** The feature that each flag requires. */
  readonly flagFeatures?: Readonly<Record<string, FeatureName>>
  /** The fields in wire order. */
  readonly fields: Readonly<Record<string, FieldType>>
  /** Maximum size of the `rest` field. By default only the frame size is limited. */
  readonly restBytesMax?: number
}

/**
 * Every frame of the protocol. Encoder, decoder, fuzzer and `docs/internals/rpc.md` read this table.
 * On the wire: `u32 length | u8 type | u8 flags | u32 callId | fields`, where length counts what follows it.
 */
export const FRAMES = {
  HELLO: {
    type: 0x01,
    from: 'both',
    scope: 'connection',
    state: 'live',
    flags: {},
    fields: {
      versionMin: 'u16',
      versionMax: 'u16',
      maxFrameBytes: 'u32',
      maxInFlight: 'u32',
      maxDefinitions: 'u16',
      features: 'u32',
      codecs: 'bytes8',
      instanceId: 'text8',
    },
  },
  DEFINE: {
    type: 0x02,
    from: 'client',
    scope: 'connection',
    state: 'live',
    flags: {},
    fields: { methodId: 'u16', service: 'text8', group: 'text8', version: 'text8', method: 'text8' },
  },
  CALL: {
    type: 0x03,
    from: 'client',
    scope: 'call',
    state: 'live',
    flags: { idempotent: 0x01, upload: 0x02, fragment: 0x04, compressed: 0x08, callbacks: 0x10 },
    flagFeatures: {
      upload: 'streams',
      fragment: 'streams',
      compressed: 'compression',
      callbacks: 'callbacks',
    },
    fields: { methodId: 'u16', timeoutMs: 'u32', attempt: 'u8', metadata: 'bytes16', args: 'rest' },
  },
  RESULT: {
    type: 0x04,
    from: 'server',
    scope: 'call',
    state: 'live',
    flags: { stream: 0x01, fragment: 0x02, compressed: 0x04 },
    flagFeatures: { stream: 'streams', fragment: 'streams', compressed: 'compression' },
    fields: { handlerMicros: 'u32', value: 'rest' },
  },
  ERROR: {
    type: 0x05,
    from: 'server',
    scope: 'call',
    state: 'live',
    flags: { elsewhere: 0x01 },
    fields: { handlerMicros: 'u32', outcome: 'u8', code: 'text8', message: 'text16', details: 'rest' },
  },
  CANCEL: {
    type: 0x06,
    from: 'both',
    scope: 'call',
    state: 'live',
    flags: {},
    fields: { reason: 'u8' },
  },
  PING: {
    type: 0x07,
    from: 'both',
    scope: 'connection',
    state: 'live',
    flags: {},
    fields: { token: 'opaque8' },
  },
  PONG: {
    type: 0x08,
    from: 'both',
    scope: 'connection',
    state: 'live',
    flags: {},
    fields: { token: 'opaque8' },
  },
  GOAWAY: {
    type: 0x09,
    from: 'server',
    scope: 'connection',
    state: 'live',
    flags: {},
    fields: { lastCallId: 'u32', reason: 'u8', drainMs: 'u32', message: 'text16' },
  },
  CHALLENGE: {
    type: 0x0a,
    from: 'server',
    scope: 'connection',
    state: 'live',
    feature: 'authentication',
    flags: {},
    fields: { nonce: 'bytes8' },
  },
  AUTH: {
    type: 0x0b,
    from: 'client',
    scope: 'connection',
    state: 'live',
    feature: 'authentication',
    flags: {},
    fields: { method: 'u8', nonce: 'bytes8', name: 'text8', credential: 'bytes16' },
  },
  ADMIT: {
    type: 0x0c,
    from: 'server',
    scope: 'connection',
    state: 'live',
    feature: 'authentication',
    flags: {},
    fields: { proof: 'bytes8' },
  },
  DATA: {
    type: 0x10,
    from: 'both',
    scope: 'call',
    state: 'live',
    feature: 'streams',
    flags: { fragment: 0x01, compressed: 0x02 },
    flagFeatures: { compressed: 'compression' },
    fields: { value: 'rest' },
  },
  END: {
    type: 0x11,
    from: 'both',
    scope: 'call',
    state: 'live',
    feature: 'streams',
    flags: {},
    fields: {},
  },
  CREDIT: {
    type: 0x12,
    from: 'both',
    scope: 'either',
    state: 'live',
    feature: 'streams',
    flags: {},
    fields: { bytes: 'u32' },
  },
  ONEWAY: {
    type: 0x13,
    from: 'client',
    scope: 'call',
    state: 'reserved',
    flags: {},
    fields: { methodId: 'u16', metadata: 'bytes16', args: 'rest' },
  },
  MORE: {
    type: 0x14,
    from: 'both',
    scope: 'call',
    state: 'live',
    feature: 'streams',
    flags: { fragment: 0x01, compressed: 0x02 },
    flagFeatures: { compressed: 'compression' },
    fields: { piece: 'rest' },
  },
  CALLBACK: {
    type: 0x15,
    from: 'server',
    scope: 'call',
    state: 'live',
    feature: 'callbacks',
    flags: {},
    fields: { callback: 'u32', index: 'u8', args: 'rest' },
    restBytesMax: 65_536,
  },
  REPLY: {
    type: 0x16,
    from: 'client',
    scope: 'call',
    state: 'live',
    feature: 'callbacks',
    flags: { failed: 0x01 },
    fields: { callback: 'u32', outcome: 'u8', code: 'text8', message: 'text16', value: 'rest' },
    restBytesMax: 65_536,
  },
} as const

export type FrameName = keyof typeof FRAMES

type FieldValue<Type> = Type extends 'u8' | 'u16' | 'u32'
  ? number
  : Type extends 'text8' | 'text16'
    ? string
    : Uint8Array

/** The fields of one frame as values. */
export type FrameFields<Name extends FrameName> = {
  readonly [Field in keyof (typeof FRAMES)[Name]['fields']]: FieldValue<
    (typeof FRAMES)[Name]['fields'][Field]
  >
}

/** One decoded frame; bytes share memory with the buffer it was read from. */
export interface Frame<Name extends FrameName> {
  readonly name: Name
  readonly flags: number
  readonly callId: number
  readonly fields: FrameFields<Name>
}

export type AnyFrame = { [Name in FrameName]: Frame<Name> }[FrameName]

/** Reasons of a CANCEL frame. The server sends `unread` to stop an upload; the client sends the others. */
export const CANCEL_REASON = { aborted: 1, deadline: 2, silent: 3, producerFailed: 4, unread: 5 } as const

/** Reasons of a GOAWAY frame. */
export const GOAWAY_REASON = {
  draining: 1,
  versionMismatch: 2,
  codecMismatch: 3,
  violation: 4,
  unauthenticated: 5,
  /** Only this connection ends. The client resends unaccepted calls on a new one. */
  retired: 6,
} as const

/** Authentication methods of an AUTH frame. */
export const AUTH_METHOD = { none: 0, token: 1, secret: 2 } as const
