import { InvalidArgumentError } from 'commander'

/** Returns a commander parser for an integer in [min, max]. */
export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (!/^\d+$/.test(text) || !Number.isSafeInteger(value) || value < min || value > max)
      throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`)
    return value
  }
}
