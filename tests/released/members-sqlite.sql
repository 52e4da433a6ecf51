CREATE TABLE "pinyon_members" (
    "id" TEXT NOT NULL CONSTRAINT "PK_pinyon_members" PRIMARY KEY,
    "cluster_name" TEXT NOT NULL,
    "node_name" TEXT NOT NULL,
    "address" TEXT NOT NULL,
    "fingerprint" TEXT NULL,
    "version" INTEGER NOT NULL
);
INSERT INTO pinyon_members
VALUES('59062599fdbf9063c9f1f59c248d80fc','Shop','released','127.0.0.1:18421',
    'F2EBE1496137A35A60213B67425194B03CBBA335FDA3E691B18C6F5C5791A613',1);
