import { checkKnownOptions, wholeNumberOption } from '../../platform/base/index.ts'

/** Compression settings. Messages of at least 1,024 bytes are compressed if both client and server set this option. */
export interface CompressionOptions {
  /**
   * Deflate level, from 1 (fastest) to 9 (smallest). Default 1, which shrinks typical records to a quarter in
   * MessagePack and a sixth in JSON. Level 6 saves a further tenth to a sixth and takes two to three times as long.
   */
  readonly level?: number
}

export type ResolvedCompressionOptions = Required<CompressionOptions>

/** Returns undefined if compression is off. */
export function resolveCompressionOptions(
  where: string,
  options: CompressionOptions | undefined,
): ResolvedCompressionOptions | undefined {
  if (options === undefined) return undefined
  checkKnownOptions(`${where}: compression`, options, ['level'])
  return { level: wholeNumberOption(`${where}: compression`, 'level', options.level, 1, 1, 9) }
}
