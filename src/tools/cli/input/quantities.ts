import { InvalidArgumentError } from 'commander'
import { parseDuration, parseSize } from '../../../platform/config/internal.ts'

/** Returns a commander parser for a duration in [min, max] ms, such as `2000` or `2s`. */
export function duration(min: number, max: number): (text: string) => number {
  return (text) => argument(() => parseDuration(text, min, max))
}

/** Returns a commander parser for a size of at least `min` bytes, such as `1024` or `1 GiB`. */
export function size(min: number): (text: string) => number {
  return (text) => argument(() => parseSize(text, min))
}

function argument(parse: () => number): number {
  try {
    return parse()
  } catch (error) {
    throw new InvalidArgumentError((error as RangeError).message)
  }
}
