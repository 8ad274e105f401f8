import pg from 'pg'
import * as nestjs from '../../rpc/stacks/nestjs.js'
import { SLOTS, workOnPool } from '../work.js'

export function serve({ url }) {
  const pool = new pg.Pool({ connectionString: url, max: SLOTS })
  return nestjs.serveHandler((id) => workOnPool(pool, id))
}

export async function dial({ address }) {
  return (await nestjs.dial(address)).call
}
