/**
 * The `ArgumentsHost` and the transport's context of each message for which `RemoteErrorFilter` has created an error
 * reply that nothing has subscribed to or replaced. Nest would take the result of a filter that drops it for a success.
 */
export const unusedReplies: WeakSet<object> = new WeakSet()

/** The error with which Nest answers a request whose cause the caller must not see. */
export const INTERNAL_REPLY: object = Object.freeze({ status: 'error', message: 'Internal server error' })
