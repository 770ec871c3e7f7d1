namespace OrleansPbft.Simulator.Retries;

/// <summary>The cases that a <see cref="RetryRun"/> counts, to show that its checks had something to check.</summary>
internal enum RetryWitness
{
    Paid,
    Declined,
    Unknown,
    Cancelled,
    Crashed,
    Conflicts,
    TokensExpired,
    TokensResent,
    AnotherIdAfterDecline,
    SettledByRepetition,
    SettledInLaterEpoch,
    SettledByTwoProcesses,
    LeftUnknownAndRan,
    LeftUnknownAndNeverRan,
    HeldRequestsExecuted,
    HeldBeyondRetention,
    RightsWithdrawn,
    CallsInFullState,
}
