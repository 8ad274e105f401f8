/** CRC-32 as anyone may compute it, without the seeds of a log: big-endian bytes. */
export function unseededCrc(part: Uint8Array): Uint8Array {
  let crc = 0xffffffff
  for (const byte of part) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
  }
  const out = new Uint8Array(4)
  new DataView(out.buffer).setUint32(0, ~crc)
  return out
}
