// The members of the contexts that several modules pass on.

export const MESSAGE =
  'signal redelivered attempt messageId sentAt application type routingKey exchange key subscription headers'

export const CALL =
  'service method group version attempt idempotent metadata idempotencyKey principal peer signal drainSignal deadline remainingMs'

export const IN_GATE = ['is copied and logged']
