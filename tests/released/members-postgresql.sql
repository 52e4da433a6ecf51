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
VALUES ('a15968cfaf14753205606c726fd47c9a', 'Shop', 'released', '127.0.0.1:18433',
    '6D827E52CC4DA138B3BAC2694A05B0FF048DE96A6796D62BBD302D09ECD0B21C', 1);
