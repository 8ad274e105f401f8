/**
 * The names that public signatures take from the platform, declared here so that they compile under plain
 * `lib: es2022`, without the DOM and without @types/node. Where one of those is present, the declarations merge.
 */
declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol
  }
  interface AbortSignal {
    readonly aborted: boolean
  }
  interface Response {
    readonly status: number
  }
  interface URL {
    href: string
  }
}

/** A resource that must be closed. Closing completes the work that was accepted, and is idempotent. */
export interface AsyncClosable {
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}
