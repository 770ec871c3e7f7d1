using OrleansPbft.Cryptography;
using OrleansPbft.Silo;

// Whoever has the role authority's key gives clients their names and roles. For a local cluster it is made here.
// A federation (--config) has named its authority with `pbft keys init --role-authority`.
if (!args.Contains("--config"))
    args = [$"--Pbft:RoleAuthority={KeyFile.LoadOrCreate("authority.pem").ClientId}", .. args];

return PbftHost.Run(args); // it finds the replicated grains by itself
