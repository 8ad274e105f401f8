import { OwnedStream } from '../../transport/owned-stream.ts'
import { destroyStreamsIn, watchStreamsIn } from '../../transport/stream-kinds.ts'
import { uploadOf } from './upload.ts'

/**
 * The streams in the arguments of a call that passes through interceptors. A stream can fail while an interceptor waits, and
 * an interceptor may never send it. So the call owns the streams before the first interceptor runs, and releases them at its end.
 */
export class ArgumentStreams {
  /** The last argument, if it is an upload. */
  #upload: OwnedStream | undefined
  /** The Node and web streams within the arguments. */
  readonly #watched: object[] = []

  /** Returns the arguments, with an upload replaced by the stream that owns it. */
  ownUpload(args: readonly unknown[]): readonly unknown[] {
    const source = uploadOf(args)
    if (source === undefined || source instanceof OwnedStream) return args

    this.#upload = OwnedStream.ofUpload(source)
    return [...args.slice(0, -1), this.#upload]
  }

  /** Watches the streams within the caller's arguments, or within those that an interceptor has put in their place. */
  watch(args: readonly unknown[]): void {
    this.#watched.push(...watchStreamsIn(args))
  }

  release(): void {
    this.#upload?.release()
    for (const stream of this.#watched.splice(0)) destroyStreamsIn(stream)
  }
}
