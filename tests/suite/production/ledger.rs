//! A ledger keeps every act of the copies that it was given.
