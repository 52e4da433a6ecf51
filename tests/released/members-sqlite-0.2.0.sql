CREATE TABLE IF NOT EXISTS "pinyon_members" (
    "id" TEXT NOT NULL CONSTRAINT "PK_pinyon_members" PRIMARY KEY,
    "cluster_name" TEXT NOT NULL,
    "node_name" TEXT NOT NULL,
    "address" TEXT NOT NULL,
    "fingerprint" TEXT NULL,
    "version" INTEGER NOT NULL
);
INSERT INTO pinyon_members
VALUES('d7388407d3a5bd4b2285e475069ee72a','Shop','released','127.0.0.1:18421',
    '2FE37588CF3E19ABE9B083070EA2ABC177AD016E65F37E136ACDACC52D637F7E',1);
