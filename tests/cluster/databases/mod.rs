//! Several databases in a cluster.
