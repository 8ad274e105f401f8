import { hostError } from './errors.ts'
import type { Protocol } from './protocol.ts'

/** A protocol whose connections begin with a unique 8-byte preface, so that it can share a port. */
export interface PrefacedProtocol extends Protocol {
  /** Seven letters and the version of the framing. */
  readonly preface: Uint8Array
  /** For `Service.recognises`. */
  recognises(bytes: Uint8Array): boolean | undefined
  /** Whether [start, end), a whole frame, is the preface. */
  isPreface(bytes: Uint8Array, start: number, end: number): boolean
}

const LENGTH_BYTES = 4
/** Largest frame length. The letters of a preface, read as a length, exceed it. */
const LENGTH_MAX = 0x4000_0000

/**
 * Defines a protocol with a preface of `letters` and `framingVersion`, followed by frames with a u32 length prefix that
 * excludes itself.
 */
export function prefacedProtocol(
  name: string,
  letters: string,
  framingVersion: number,
  servedBy: string,
): PrefacedProtocol {
  const preface = Uint8Array.of(...new TextEncoder().encode(letters), framingVersion)
  const asLength = lengthAt(preface, 0)
  const isPreface = (bytes: Uint8Array, start: number, end: number): boolean =>
    end - start === preface.length && preface.every((byte, i) => bytes[start + i] === byte)
  return {
    name,
    servedBy,
    preface,
    isPreface,
    recognises(bytes) {
      const known = Math.min(bytes.length, letters.length)
      for (let i = 0; i < known; i++) if (bytes[i] !== preface[i]) return false
      return known === letters.length ? true : undefined
    },
    frameLength(bytes, start, end) {
      if (end - start < LENGTH_BYTES) return 0
      const length = lengthAt(bytes, start)
      if (length === asLength) return preface.length
      if (length === 0 || length > LENGTH_MAX)
        throw hostError('HOST_FRAME_INVALID', `${name} frame announces a length of ${length} bytes`)
      return LENGTH_BYTES + length
    },
  }
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}
