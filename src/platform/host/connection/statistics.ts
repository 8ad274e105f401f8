/** Counters of the receiving side. */
export interface ReceiveStatistics {
  bytesReceived: number
  framesReceived: number
  /** Monotonic ms of the last byte received. */
  lastReceivedMs: number
}

/** Counters of the sending side. */
export interface SendStatistics {
  /** Bytes passed to the socket. `writes` counts the calls. */
  bytesSent: number
  writes: number
}

/** Counters of one connection since it was made. */
export interface ConnectionStatistics extends ReceiveStatistics, SendStatistics {}
