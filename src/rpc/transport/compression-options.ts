import { checkKnownOptions, wholeNumberOption } from '../../platform/base/index.ts'

/** Compression settings. Messages are compressed only if both client and server set this option. */
export interface CompressionOptions {
  /**
   * Arguments, results and stream messages below this size are sent uncompressed, in bytes. Default 1,024; 64 to 1 GiB.
   * If it is too small, compressing costs more time than it saves on the network.
   */
  readonly thresholdBytes?: number
  /**
   * Deflate level, from 1 (fastest) to 9 (smallest). Default 1, which shrinks typical records to a quarter in
   * MessagePack and a sixth in JSON. Level 6 saves a further tenth to a sixth and takes two to three times as long.
   */
  readonly level?: number
}

export type ResolvedCompressionOptions = Required<CompressionOptions>

const COMPRESSION_DEFAULTS: ResolvedCompressionOptions = { thresholdBytes: 1024, level: 1 }

/** Returns undefined if compression is off. */
export function resolveCompressionOptions(
  where: string,
  options: CompressionOptions | undefined,
): ResolvedCompressionOptions | undefined {
  if (options === undefined) return undefined
  checkKnownOptions(`${where}: compression`, options, Object.keys(COMPRESSION_DEFAULTS))
  const number = (name: keyof CompressionOptions, min: number, max: number): number =>
    wholeNumberOption(`${where}: compression`, name, options[name], COMPRESSION_DEFAULTS[name], min, max)
  return { thresholdBytes: number('thresholdBytes', 64, 2 ** 30), level: number('level', 1, 9) }
}
