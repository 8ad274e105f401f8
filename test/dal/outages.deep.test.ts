import { outagesContract } from './outages.ts'

outagesContract('mariadb')
outagesContract('mysql')
