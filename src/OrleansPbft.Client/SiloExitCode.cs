namespace OrleansPbft.Client;

/// <summary>The exit codes of a silo's process. The console reads them.</summary>
internal static class SiloExitCode
{
    /// <summary>It ran, and was asked to stop.</summary>
    public const int Done = 0;

    /// <summary>It could not run, for example because a port is in use, or its replica has halted.</summary>
    public const int Failure = 1;

    public const int BadConfiguration = 2;

    /// <summary>The members have agreed on another program, which must be started in its place.</summary>
    public const int Upgrade = 3;
}
