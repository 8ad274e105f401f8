import { it } from 'vitest'
import { inNewProcess } from '../cells.ts'
import { NODE_FLAGS, RESOURCES, uptimeCells } from './suite.ts'

const cells = await uptimeCells(() => true)

it.concurrent.each(cells)('%s', (_title, cell) =>
  inNewProcess((child) => child.run(cell, RESOURCES), NODE_FLAGS),
)
