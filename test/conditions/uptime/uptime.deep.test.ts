import { it } from 'vitest'
import { inNewProcess } from '../cells.ts'
import { NODE_FLAGS, RESOURCES, uptimeCells } from './suite.ts'

/** A cell that needs every measurement runs about 2,000 operations. */
const TIMEOUT_MS = 600_000

const cells = await uptimeCells(() => true)

it.concurrent.each(cells)('%s', { timeout: 2 * TIMEOUT_MS }, (_title, cell) =>
  inNewProcess((child) => child.run(cell, RESOURCES, TIMEOUT_MS), NODE_FLAGS),
)
