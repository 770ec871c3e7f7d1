namespace OrleansPbft.Values.Tests;

internal enum Route
{
    PbftClient,
    Http,
    SameSilo,
    SiloWithoutReplica,
    OrleansClient,
    GrainToGrain,
    Upgrade,
    Import,
}

/// <summary>
/// One way between a grain of the new release and its peer: a caller, or the program that has stored the data.
/// </summary>
internal sealed record Cell(Use Use, Route Route, Release Peer, bool IsToGrain)
{
    private static readonly bool[] Directions = [true, false];

    public static IEnumerable<Cell> All =>
        from use in Enum.GetValues<Use>()
        from route in Enum.GetValues<Route>()
        from peer in Enum.GetValues<Release>()
        from isToGrain in Directions
        let cell = new Cell(use, route, peer, isToGrain)
        where cell.Exists
        select cell;

    public Release Writer => IsToGrain ? Peer : Release.New;

    public Release Reader => IsToGrain ? Release.New : Peer;

    private bool Exists =>
        (Route, Use) switch
        {
            // An import leaves out events and results, and takes no work that is under way.
            (Route.Import, _) => IsToGrain && Use is Use.State or Use.Entry,
            // A result is stored if its call has an id.
            (Route.Upgrade, _) => IsToGrain && Use is not (Use.Argument or Use.Exception),
            (Route.SameSilo or Route.GrainToGrain, _) when Peer == Release.Old => false,
            // How an old HTTP client reads new JSON is up to that client.
            (Route.Http, _) when Reader == Release.Old => false,
            (_, Use.Result or Use.Exception) => !IsToGrain,
            (_, Use.Argument or Use.OneWayCall or Use.Outbox) => IsToGrain,
            // HTTP has no streams, and grains watch no events. Each item that goes to a grain also passes its stream.
            (Route.Http, Use.StreamItem) or (Route.GrainToGrain, Use.Event or Use.StreamItem) => IsToGrain,
            _ => true,
        };

    /// <summary>
    /// Chooses the cells of one case: each route in each direction and release, with uses that rotate from
    /// case to case. An upgrade from the old release gets all uses, because each use is stored in its own way.
    /// </summary>
    public static IEnumerable<Cell> SampleFor(int number) =>
        All.GroupBy(static cell => (cell.Route, cell.Peer, cell.IsToGrain))
            .SelectMany(
                (uses, index) =>
                    uses.Key is (Route.Upgrade, Release.Old, _)
                        ? uses
                        : uses.Skip((number + index) % uses.Count()).Take(1)
            );

    public override string ToString() => $"use {Use}, route {Route}, {(IsToGrain ? "from" : "to")} the {Peer} release";
}

/// <summary>One value on its way. It has a grain for itself, with the given key.</summary>
internal sealed record Transfer(Case Case, Cell Cell, string Key, Pair<string> Value)
{
    public string Sent => Value[Cell.Writer];

    public string Expected => Value[Cell.Reader];

    public bool MustBeRefused =>
        Expected.Contains(Shape.Lost, StringComparison.Ordinal)
        || (Expected.Contains(Shape.Unknown, StringComparison.Ordinal) && Cell.Use != Use.Result);

    public bool MayBeRefused =>
        MustBeRefused
        || Cell switch
        {
            { Peer: Release.New } => false,
            // An import gives no defaults to missing members.
            { Route: Route.Import } => Case.Promise == Promise.None || Case.Edit == Edits.NewMember,
            { Route: Route.Upgrade, Use: not Use.Result } => Case.Promise == Promise.None,
            _ => Case.Promise != Promise.StoredDataAndCallers,
        };

    /// <summary>
    /// True if the exception is how a reader outside of the replicas says that it cannot read the value.
    /// </summary>
    public bool IsRefusalByReader(Exception failure) =>
        Cell.Use == Use.Exception
            ? failure is PbftOperationException { Status: ExecutionStatus.Rejected }
            : failure is PbftException { MayHaveExecuted: true }
                && failure.Message.Contains("was executed", StringComparison.Ordinal);
}

/// <summary>The product has refused a value where it may, and with the exception that it documents there.</summary>
internal sealed class RefusalException(Exception cause) : Exception(cause.Message, cause);
