import { defineWorkflow, type WorkflowInputOf } from 'fenbu/workflow'
import * as v from 'valibot'

/** A start or a signal that does not match fails to compile, and is refused before it is stored. */
export const Payment = defineWorkflow('payment', {
  input: v.object({ id: v.string(), item: v.string(), quantity: v.number() }),
  signals: { paid: v.string() },
})

export type PaymentInput = WorkflowInputOf<typeof Payment>
