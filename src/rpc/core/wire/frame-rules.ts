import { rpcError } from '../errors/errors.ts'
import { type AnyFrame, FRAMES, type FrameName, type FrameSpec } from './frames.ts'
import { FEATURE_BITS } from './handshake.ts'

/** One of the two ends of a connection. */
export type Side = Exclude<FrameSpec['from'], 'both'>

type LiveName<Sender extends Side> = {
  [Name in FrameName]: (typeof FRAMES)[Name] extends { from: Sender | 'both'; state: 'live' } ? Name : never
}[FrameName]

/** A frame that this side may send. */
export type FrameFrom<Sender extends Side> = Extract<AnyFrame, { name: LiveName<Sender> }>

/**
 * Checks a received frame against the frame table. Returns undefined if the frame or one of its flags needs a feature
 * that was not negotiated. Throws `RPC_PROTOCOL_VIOLATION` if `sender` may not send it.
 */
export function permittedFrame<Sender extends Side>(
  frame: AnyFrame,
  sender: Sender,
  features: number,
): FrameFrom<Sender> | undefined {
  const { from, state, feature }: FrameSpec = FRAMES[frame.name]
  if (from !== 'both' && from !== sender)
    throw rpcError('RPC_PROTOCOL_VIOLATION', `a ${sender} may not send ${frame.name}`)
  const agreed =
    (feature === undefined || (features & FEATURE_BITS[feature]) !== 0) &&
    (frame.flags === 0 || (frame.flags & ~agreedFlags(frame.name, features)) === 0)
  return agreed && state === 'live' ? (frame as FrameFrom<Sender>) : undefined
}

/** The flags of a frame that may be set on a connection with these features. */
export function agreedFlags(name: FrameName, features: number): number {
  const { flags, flagFeatures = {} }: FrameSpec = FRAMES[name]
  let mask = 0
  for (const [flag, bit] of Object.entries(flags)) {
    const feature = flagFeatures[flag]
    if (feature === undefined || (features & FEATURE_BITS[feature]) !== 0) mask |= bit
  }
  return mask
}
