import type { Stat } from '../../coordination/index.ts'

/** Converts a znode's stat for JSON, which has no 64-bit integers: zxids and session ids become hexadecimal strings. */
export function statForJson(stat: Stat): Readonly<Record<keyof Stat, string | number>> {
  const { czxid, mzxid, pzxid, ephemeralOwner } = stat
  return {
    ...stat,
    czxid: hexadecimal(czxid),
    mzxid: hexadecimal(mzxid),
    pzxid: hexadecimal(pzxid),
    ephemeralOwner: hexadecimal(ephemeralOwner),
  }
}

export function hexadecimal(value: bigint): string {
  return `0x${value.toString(16)}`
}
