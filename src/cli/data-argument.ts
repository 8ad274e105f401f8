import { buffer } from 'node:stream/consumers'

/** Returns the argument as UTF-8, or all of standard input if there is no argument. */
export async function dataArgument(text: string | undefined): Promise<Uint8Array> {
  return text === undefined ? new Uint8Array(await buffer(process.stdin)) : new TextEncoder().encode(text)
}
