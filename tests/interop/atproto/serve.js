// A personal data server and the directory that it uses, on this machine alone.
const plc = require('@did-plc/server'); const { PDS, envToCfg, envToSecrets } = require('@atproto/pds');
const [port, plcPort, folder] = [Number(process.argv[2]), Number(process.argv[3]), process.argv[4]];
const hex = (n) => n.toString(16).padStart(64, '0');
(async () => {
  const directory = plc.PlcServer.create({ db: plc.Database.mock(), port: plcPort }); await directory.start();
  const { Secp256k1Keypair } = require('@atproto/crypto'); const recovery = await Secp256k1Keypair.create();
  const env = { devMode: true, port, hostname: 'localhost', dataDirectory: folder, blobstoreDiskLocation: folder + '/blobs',
    jwtSecret: 'secret', adminPassword: 'admin', didPlcUrl: `http://localhost:${plcPort}`, plcRotationKeyK256PrivateKeyHex: hex(7n),
    recoveryDidKey: recovery.did(), serviceHandleDomains: ['.test'], inviteRequired: false, disableSsrfProtection: true,
    bskyAppViewUrl: 'https://appview.invalid', bskyAppViewDid: 'did:example:invalid', modServiceUrl: 'https://moderator.invalid', modServiceDid: 'did:example:invalid' };
  const pds = await PDS.create(envToCfg(env), envToSecrets(env)); await pds.start(); console.log('ready');
})();
