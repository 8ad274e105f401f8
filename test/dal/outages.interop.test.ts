import { outagesContract } from './outages.ts'

outagesContract('postgres')
