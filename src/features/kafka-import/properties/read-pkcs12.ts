import type { Buffer } from 'node:buffer';
import forge from 'node-forge';

const { asn1, pem, pkcs12, pki } = forge;

/** The keys and certificates as PEM. The library only unpacks them; OpenSSL does all the rest. */
export function readPkcs12(bytes: Buffer, password: string): string {
  const store = pkcs12.pkcs12FromAsn1(asn1.fromDer(bytes.toString('latin1')), password);
  return store.safeContents
    .flatMap(({ safeBags }) => safeBags)
    .map((bag) => {
      if (bag.cert) return pki.certificateToPem(bag.cert);
      if (bag.key) return pki.privateKeyToPem(bag.key);
      // What is not RSA is left unparsed.
      const type = bag.type === pki.oids['certBag'] ? 'CERTIFICATE' : 'PRIVATE KEY';
      return pem.encode({ type, body: asn1.toDer(bag.asn1).getBytes() });
    })
    .join('');
}
