/** The contexts of the events of `FenbuTransport`. An error that a filter throws for one reaches its dead letter. */
export const retriedEvents: WeakSet<object> = new WeakSet()
