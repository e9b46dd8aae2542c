import type { Command } from 'commander';
import { BROKERS_VARIABLE, DEFAULT_BROKERS } from './connection.ts';
import { brokerList } from './option-values.ts';

/** A command that only holds others. */
export const addGroup = (program: Command, name: string, description: string): Command =>
  program.command(name).description(description).helpCommand(false);

/** The options of all commands that talk to a broker, below their own. */
export const addConnection = (command: Command): Command =>
  command
    .option(
      '--brokers <HOST:PORT,…>',
      `brokers to begin with (default: ${DEFAULT_BROKERS}, or ${BROKERS_VARIABLE})`,
      brokerList,
    )
    .option(
      '--credentials <FILE>',
      'username and password, or a token (or VARVE_USERNAME, VARVE_PASSWORD, VARVE_TOKEN)',
    )
    .option('--tls', 'use TLS, and trust the authorities of the system')
    .option('--tls-ca <FILE>', 'authorities to trust, as PEM; switches TLS on')
    .option('--tls-cert <FILE>', 'certificate to present, as PEM')
    .option('--tls-key <FILE>', 'private key of the certificate, as PEM');
