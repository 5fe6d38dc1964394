#!/usr/bin/env node
// The `holdfast-aws-kms` command.
import { runAwsKms } from "#bundled/node/key-programs/aws-kms";

process.exitCode = await runAwsKms();
