import { insertGuards } from './insert-guards.ts'

insertGuards('mysql')
