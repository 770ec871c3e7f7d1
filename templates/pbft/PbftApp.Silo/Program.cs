using OrleansPbft;

// The host finds the replicated grains by itself. The defaults apply only to a local cluster, because the members of
// a federation (--config) have agreed on their options: see cluster-defaults.json.
return PbftHost.Run(args, localDefaults: options =>
{
    // Whoever has the role authority's key assigns names such as alice@bank.
    using var key = KeyFile.LoadOrCreate("authority.pem");
    options.RoleAuthorities =
    [
        new()
        {
            Domain = "bank",
            Keys = [key.ClientId],
            Roles = ["teller"],
        },
    ];
    options.LedgerMiB = 256; // the ledger retains the newest calls, and issues receipts for them
});
