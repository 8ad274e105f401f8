import { copyOf } from '../../../platform/base/index.ts'

/** Arguments as they were when a call was made, for a call that is sent later. */
export interface FixedArguments {
  /** The caller's own values, for callbacks, the upload and the fallback. */
  readonly values: readonly unknown[]
  /** A copy for interceptors, which neither sees nor causes a change of the caller's data. */
  readonly copy: readonly unknown[]
  /** Returns the encoded arguments, or throws the error of encoding them. */
  readonly encoded: () => Uint8Array
}

/** Encodes and copies the arguments. An encoding error is deferred, because an interceptor may replace them. */
export function fixArguments(
  args: readonly unknown[],
  encode: (args: readonly unknown[]) => Uint8Array,
): FixedArguments {
  const fixed = { values: [...args], copy: Object.freeze(copyOf(args)) }
  try {
    const bytes = encode(args)
    return { ...fixed, encoded: () => bytes }
  } catch (error) {
    return {
      ...fixed,
      encoded() {
        throw error
      },
    }
  }
}
