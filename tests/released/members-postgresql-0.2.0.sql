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
VALUES ('d14ebc55dda67aadea20bbba99e6f9d9', 'Shop', 'released', '127.0.0.1:18433',
    '6E63B6D9EFAE874FF8FA28B00E63B10080AA82FC87217D45BAFA00765595877E', 6);
