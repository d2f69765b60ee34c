//! `report --format markdown`.
