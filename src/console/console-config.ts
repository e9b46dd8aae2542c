import { type SettingGroup, setting } from '../config/setting.ts';

export interface ConsoleConfig {
  readonly enable: 'auto' | 'true' | 'false';
  readonly isReadOnly: boolean;
  readonly allowedHosts: readonly string[];
}

export const consoleSettings: SettingGroup<ConsoleConfig> = {
  enable: setting.oneOf({
    key: 'console.enable',
    default: 'auto',
    values: ['auto', 'true', 'false'],
    doc: 'Serves the web console on the HTTP listener. `auto`: if that listens on loopback and the gRPC listener asks for no client certificates. The console has no login, so it answers other machines only with `insecure`.',
  }),
  isReadOnly: setting.boolean({
    key: 'console.read.only',
    default: false,
    doc: 'The console shows everything, messages too, and refuses all changes.',
  }),
  allowedHosts: setting.list({
    key: 'console.allowed.hosts',
    default: [],
    doc: 'Host names, without ports, under which browsers may open the console. `localhost` and IP addresses are always allowed.',
  }),
};
