CREATE TABLE pinyon_members (
    id character varying(32) NOT NULL,
    cluster_name character varying(300) NOT NULL,
    node_name character varying(300) NOT NULL,
    address character varying(300) NOT NULL,
    fingerprint character varying(64),
    version bigint NOT NULL,
    CONSTRAINT "PK_pinyon_members" PRIMARY KEY (id)
);
INSERT INTO pinyon_members (id, cluster_name, node_name, address, fingerprint, version)
VALUES ('bbd423ebfdeaa5cf681ed9ea738686f8', 'Shop', 'released', '127.0.0.1:44601',
    'BD98DBA0EBF1CECC94BD8D57BFDC0B438A66A28842971401923C1CF978B8440C', 2);
