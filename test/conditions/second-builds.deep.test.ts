// The cells on sharedMariaDb and sharedRedis. By these names, the deep run repeats this file on MySQL and Valkey.
import { it } from 'vitest'
import { inNewProcess, listCells } from './cells.ts'

const isHere = ({ needs }) => needs.includes('mysql') || needs.includes('redis')
const cells = await inNewProcess((child) => listCells(child, isHere))

it.concurrent.each(cells)('%s', (_title, cell) => inNewProcess((child) => child.run(cell)))
