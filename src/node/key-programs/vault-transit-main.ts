#!/usr/bin/env node
// The `holdfast-vault-transit` command.
import { runVaultTransit } from "#bundled/node/key-programs/vault-transit";

process.exitCode = await runVaultTransit();
