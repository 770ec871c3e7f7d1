using System.Runtime.CompilerServices;

namespace OrleansPbft.Tests;

/// <summary>
/// Has this process, and the silos that it starts, look up each row that the product inserts without a look-up. An
/// invariant fails if such a row exists.
/// </summary>
file static class VerifiedInserts
{
#pragma warning disable CA2255 // only programs have this file, and the variable must be set before the first replica starts
    [ModuleInitializer]
#pragma warning restore CA2255
    public static void TurnOn() => Environment.SetEnvironmentVariable("PBFT_VERIFY_INSERTS", "1");
}
