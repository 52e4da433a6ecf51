CREATE TABLE IF NOT EXISTS "pinyon_members" (
    "id" TEXT NOT NULL CONSTRAINT "PK_pinyon_members" PRIMARY KEY,
    "cluster_name" TEXT NOT NULL,
    "node_name" TEXT NOT NULL,
    "address" TEXT NOT NULL,
    "fingerprint" TEXT NULL,
    "version" INTEGER NOT NULL
);
INSERT INTO pinyon_members
VALUES('e81e7928afc7fa2aca7df0b3c737f824','Shop','released','127.0.0.1:47411',
    'DF2403A342695687ED1C9DFDF2BABE55A52FB6833978828AD77D71689220DCB0',2);
