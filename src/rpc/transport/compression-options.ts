import { checkKnownOptions, wholeNumberOption } from '../../base/index.ts'

/** Bodies are compressed where both sides ask for it; without this option nothing is. */
export interface CompressionOptions {
  /**
   * Arguments, results and messages of streams below this cross as they are, bytes. Default 1 024; 64 to 1 GiB. Too
   * small costs more time than the network takes for what is saved.
   */
  readonly thresholdBytes?: number
  /**
   * From 1, fast, to 9, small. Default 1: records become a quarter of their size in MessagePack, a sixth in JSON; 6
   * saves a tenth to a sixth of that again, and takes two to three times as long.
   */
  readonly level?: number
}

export type ResolvedCompressionOptions = Required<CompressionOptions>

export const COMPRESSION_DEFAULTS: ResolvedCompressionOptions = { thresholdBytes: 1024, level: 1 }

/** Undefined stays undefined: off. */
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
