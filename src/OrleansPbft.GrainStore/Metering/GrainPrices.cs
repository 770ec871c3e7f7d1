namespace OrleansPbft.GrainStore;

/// <summary>
/// The prices and limits of grain code. The unit is the step of a <see cref="CallBudget"/>
/// (docs/internals/weaving.md#counting-steps).
/// </summary>
/// <remarks>
/// <para>Any build may lower a price or raise a limit, because replicas compare outcomes and not steps. The opposite
/// would fail calls that used to succeed.</para>
/// <para>So only code that runs a call's trial or answers a read may depend on these numbers. Execution after ordering
/// has its frozen prices in <see cref="Work"/>. The limits on stored values, which imports and upgrades check, belong
/// to the stored format. The weaver must not copy a price into grain code, where it would change the program's digest.
/// </para>
/// </remarks>
internal static class GrainPrices
{
    // The limits of a call, with its nested calls.
    public const int MaxSteps = 5_000_000;
    public const long MaxBytes = 64 << 20; // garbage included
    public const int MaxDepth = 250; // of methods
    public const int MaxDepthWhilePaused = 100; // more, for a static constructor or an injected service
    public const int MaxGrainDepth = 32;
    public const int MaxQueryDepth = 1000; // of LINQ enumerators
    public const int MaxStackBytes = 6 << 20;
    public const int MaxStackallocBytes = 1024;

    // The overhead around a call. It is charged to the request, and never fails a call.
    public const int StepsPerDigestMember = 200; // CallDigest hashes and sorts the members of the arguments
    public const int StepsPerOperation = 200;
    public const int StepsPerOperationByte = 1;
    public const int StepsPerFailure = 16 << 10;
    public const int StepsPerMigrationStep = 2000; // so a poll ends after some 1,500 small grains, and calls get a turn
    public const int StepsPerToken = 20_000; // importing a P-256 key, and verifying one signature
    public const int RowBytesPerStep = 32; // of ServiceState.Cost
    public const int RowBytesPerRecord = 4 << 10; // encoding or decoding one of StoredRecords takes microseconds
    public const int RowBytesPerRecordByte = 8; // parsing a byte takes much longer than loading it

    // Memory that MemorySize does not estimate.
    public const int BytesPerChar = 4; // allows for a StringBuilder's copy, or for UTF-8
    public const int BytesPerSplitChar = 24; // every second character may become a string of its own
    public const int BytesPerJsonChar = 32; // parsing the three characters "{}," allocates a whole object
    public const int BytesPerRegexMatch = 128;
    public const int BytesPerGrainReference = 256;
    public const int CharsPerNumber = 16; // also the estimate for a date, a Guid or a name

    // Work that grows with a size.
    public const int BytesPerStep = 64; // allocated or loaded
    public const int CopiedBytesPerStep = 32;
    public const int EncodedBytesPerStep = 4;
    public const int ElementsPerStep = 4;
    public const int PairsPerStep = 256;

    // .NET and libraries.
    public const int StepsPerException = 500;
    public const int StepsPerSlowMethod = 1000;
    public const int StepsPerDateText = 100;
    public const int StepsPerExactRounding = 100;
    public const int StepsPerRegexSearch = 50;
    public const int StepsPerRegexInputChar = 2;
    public const int StepsPerRegexPatternChar = 20;
    public const int StepsPerPublicKey = 20_000;
    public const int StepsPerSignature = 50_000;

    // These take stack that no depth counts. Each divisor is how many of them a call may have.
    public const int StepsPerNestedQuery = MaxSteps / 5000;
    public const int StepsPerNestedWrapper = MaxSteps / 200;
    public const int StepsPerStackallocByteInLoop = MaxSteps / 250_000; // freed only when the method returns

    // Grains and their storage.
    public const int StepsPerNestedCall = 200; // or one for each character of a longer key
    public const int StepsPerFailedCall = 1000;
    public const int StepsPerFollowedTask = 10; // each time that a failed call's task leads to it
    public const int StepsPerLookup = 100;
    public const int StepsPerChange = 300; // beside the look-up: a checkpoint sorts, hashes and stores the row
    public const int StepsPerRecord = 1000; // a reminder, an event or a one-way call needs several writes
    public const int StepsPerExpiredEvent = StepsPerLookup + StepsPerChange;
    public const int StepsPerListing = 4 * (StepsPerLookup + StepsPerChange); // scheduled work has four rows in a lane
    public const int StepsPerFeedEntry = 500;
    public const int StepsPerIndexChange = 3 * (StepsPerLookup + StepsPerChange); // removes a row, and writes two
    public const int StepsPerIndexQuery = 1000; // beside the parts and the keys: the status, and a seek

    /// <summary>Entries of histories cost a call nothing up to this size, and then a step for each byte.</summary>
    public const int FreeHistoryBytes = 2 << 20;

    /// <summary>A page for a projection ends after this many steps.</summary>
    public const int MaxPageSteps = MaxSteps / 10;

    /// <summary>
    /// The most that a reader pays for one view of a state. Different calls may have written a grain's states,
    /// so at the full price a reader could not afford a grain that its callers can.
    /// </summary>
    public const int MaxViewSteps = MaxSteps / 4;

    /// <summary>The compiler checks these: a relation that is false assigns -1 to an unsigned constant.</summary>
    internal static class Relations
    {
        public const uint CountersCannotOverflow = MaxSteps < int.MaxValue / 2 && MaxBytes < int.MaxValue ? 0 : -1;

        public const uint LargestStateCanBeLoadedAndSaved =
            (2 * StepsOfLargestValue) + (MaxStateMemory / BytesPerStep) < MaxSteps ? 0 : -1;

        public const uint LargestStateLeavesHalfOfTheMemory = 2 * MaxStateMemory <= MaxBytes ? 0 : -1;

        public const uint PageCanEndWithLargestValue =
            MaxPageSteps + (ServiceState.MaxBytes / BytesPerStep) + StepsOfLargestValue + MaxViewSteps < MaxSteps
                ? 0
                : -1;

        public const uint ItemCanReachAllSubscribers =
            Subscriptions.MaxSubscribers * (StepsPerLookup + StepsPerRecord + StepsPerListing) < MaxSteps ? 0 : -1;

        public const uint EndlessCallEndsItsClientsShareOfTheBatch = MaxSteps >= Work.OfClientInBatch ? 0 : -1;

        public const uint DeepestCallCanBeUnwound =
            MaxStackBytes + (MaxDepth * GrainStack.HandlerBytes) <= GrainStack.ThreadBytes ? 0 : -1;

        private const int StepsOfLargestValue = ServiceState.MaxBytes / EncodedBytesPerStep;
    }

    /// <summary>
    /// How much memory reading a value may take. Imports and upgrades check this, so it is part of the stored format.
    /// </summary>
    public const long MaxStateMemory = 32 << 20;
}
